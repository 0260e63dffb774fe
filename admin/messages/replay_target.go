package messages

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// target opens the topic that a replay writes to. For one that is still to be created, it sets p.missing, and returns
// a stand-in for the checks of a preview.
func (s *service) target(ctx context.Context, c *call.Caller, p *replay) (*search.Leaders, error) {
	switch {
	case p.To == "" || p.To == p.topic.Name:
		return nil, call.Reject(http.StatusBadRequest, "to: specify a different topic as the destination")
	case p.RecordsPerSecond < 0:
		return nil, call.Reject(http.StatusBadRequest, "records_per_second: use a positive number, or 0 for no limit")
	}
	target, err := s.open(c, access.Write, p.To)
	if p.missing = err != nil && call.StatusOf(err) == http.StatusNotFound; p.missing {
		if !p.Create {
			return nil, fmt.Errorf("%w: correct the name, or let the replay create it", err)
		}
		if p.Preview {
			if err := p.create(ctx, c); err != nil {
				return nil, err
			}
		}
		return &search.Leaders{Topic: &image.Topic{Name: p.To, Partitions: p.topic.Partitions}}, nil
	}
	if err != nil {
		return nil, err
	}
	needed := len(p.topic.Partitions)
	if len(p.partitions) > 0 {
		needed = int(slices.Max(p.partitions)) + 1
	}
	if has := len(target.Topic.Partitions); p.KeepPartitions && has < needed {
		return nil, call.Reject(http.StatusConflict, "keep_partitions: %s has %d partitions but needs %d: add partitions, "+
			"or partition by key instead", p.To, has, needed)
	}
	return target, nil
}

// create creates the destination as `firn replay --create` does. A preview only asks whether it could.
func (p *replay) create(ctx context.Context, c *call.Caller) error {
	source, _ := describeConfigs(ctx, c, p.topic.Name)
	maxBytes := records.MaxMessageBytes(kadm.ResourceConfigs{{Name: p.topic.Name, Configs: source}}, p.topic.Name)
	configs := records.HistoryConfigs(p.KeepTimestamps, maxBytes, nil)
	asked := view.NewTopic{Name: p.To, Partitions: int32(len(p.topic.Partitions)), Settings: configs}
	if err := c.CreateTopic(ctx, asked, p.Preview); err != nil {
		return fmt.Errorf("failed to create topic %s: %w", p.To, err)
	}
	verb := "was"
	if p.Preview {
		verb = "will be"
	}
	p.notes = append(p.notes, fmt.Sprintf("Topic %s %s created with %s and retention.ms=%s.", p.To, verb,
		human.Count(int(asked.Partitions), "partition"), configs["retention.ms"]))
	return nil
}

// createTarget creates the destination, and opens it once this node knows of it.
func (s *service) createTarget(ctx context.Context, c *call.Caller, p *replay) (target *search.Leaders, err error) {
	if err := p.create(ctx, c); err != nil {
		return nil, err
	}
	policy := retry.Policy{
		Backoff: retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}, Limit: retry.SinceStart(requestTimeout),
		Retriable: func(err error) bool { return call.StatusOf(err) == http.StatusNotFound },
	}
	err = retry.Do(ctx, policy, func() error {
		target, err = s.open(c, access.Write, p.To)
		return err
	})
	return target, err
}
