package schemas

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// sourceTimeout limits AwaitSource. It is shorter than the record decoders' timeout of five seconds, so that they
// receive an error that names the cause.
const sourceTimeout = 3 * time.Second

// AwaitSource waits, if a link copies the schemas topic, until the registry contains all schemas that the link's source
// had at the time of the call. Its error text is worded for inclusion in the caller's message.
func (s *Service) AwaitSource(ctx context.Context) error {
	topic := s.topic()
	if topic == nil || !topic.Linked() {
		return nil
	}
	name := topic.Link.Name
	link, found := s.options.Metadata.Image().Link(name)
	if !found || topic.Link.State == image.LinkStopped {
		return fmt.Errorf("%w, because the copy has stopped; see `firn link status %s`", registry.ErrSourceUnknown, name)
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	end, err := s.options.SourceEnd(ctx, link)
	if err != nil { // omit err, which reveals details of the source that not every client may see
		return fmt.Errorf("%w, because it does not respond; see `firn link status %s`, and retry later or promote %s",
			registry.ErrSourceUnknown, name, topic.Name)
	}
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		if at, err := s.catchUp(ctx); err == nil && at.offset >= end {
			return nil
		}
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return fmt.Errorf("link %s has not copied %s up to offset %d; retry later", name, topic.Name, end)
		}
	}
}
