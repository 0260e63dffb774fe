package consume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// bucketSource is an open bucket with a snapshot of one topic's remote segments. Unless they are pinned, only
// firn.tier.gc.grace.ms delays their deletion.
type bucketSource struct {
	bucket   *objectstore.Store
	snapshot *bulk.Snapshot
	// brokers have the records that the snapshot lacks. It is nil with --no-broker.
	brokers *cli.Session
	// renew takes a new snapshot, for use after an object has been deleted. It is set with --no-broker and for an attached
	// topic. Otherwise it is nil, because the pin protects the snapshot's objects.
	renew func(ctx context.Context) (*bulk.Snapshot, error)
	pin   reader.Pin // not held with --no-broker
}

// keepPin renews the pin if that is due. Its end is only a warning: the read fails if it later misses an object.
func (s *bucketSource) keepPin(ctx context.Context) {
	if err := s.pin.Renew(ctx); err != nil {
		s.pin.Note("failed to renew the pin: %s", err)
		s.pin.Held = nil
	}
}

// openBucketSource opens the object store and takes a snapshot of the topic.
func (c *Request) openBucketSource(ctx context.Context, brokers *cli.BrokerFlag, notes io.Writer,
) (source *bucketSource, err error) {
	note := func(format string, args ...any) { warn(notes, fmt.Sprintf(format, args...)) }
	source = new(bucketSource)
	source.pin = reader.Pin{Note: note, Server: func() (*cli.HTTPFlag, error) { return c.bucket.server, nil }}
	if c.bucket.store != reader.StoreOfBroker {
		if source.bucket, err = open.ForCommand(ctx, c.bucket.store); err != nil {
			return nil, err
		}
	}
	if !c.bucket.noBroker {
		err = c.pin(ctx, source)
		if err == nil {
			err = source.connect(ctx, brokers)
		}
	} else if source.snapshot, source.renew, err = reader.Checkpoint(ctx, source.bucket, c.bucket.cluster,
		c.Choice.Names[0], note); err == nil {
		note("reading the checkpoint of %s and the objects uploaded since, without records that are only on brokers; only "+
			"the grace period (firn.tier.gc.grace.ms) protects these objects from deletion",
			time.UnixMilli(source.snapshot.WrittenAt).UTC().Format(time.RFC3339))
	}
	if err != nil {
		source.close(ctx, notes)
		return nil, err
	}
	return source, nil
}

// connect connects to the brokers, and checks that they have the snapshot's topic.
func (s *bucketSource) connect(ctx context.Context, brokers *cli.BrokerFlag) (err error) {
	if s.brokers, err = brokers.Connect(ctx); err != nil {
		return err
	}
	topic := s.snapshot.Topic
	found, err := records.FindTopics(s.brokers.Ctx, s.brokers.Admin, []string{topic})
	if err == nil && kafka.TopicID(found[topic].ID) != s.snapshot.TopicID {
		return errors.New("--http and --brokers point to different clusters")
	}
	return err
}

// close releases the pin, even after an interrupt, and closes the connections.
func (s *bucketSource) close(ctx context.Context, notes io.Writer) {
	if s.brokers != nil {
		s.brokers.Close()
	}
	s.pin.Release(ctx)
	if s.bucket != nil {
		if err := s.bucket.Close(); err != nil {
			fmt.Fprintf(notes, "firn: close the object store: %s\n", cli.ErrorLine(ctx, err))
		}
	}
}

// pin asks the broker to pin the topic's objects, and builds the snapshot from its response.
func (c *Request) pin(ctx context.Context, source *bucketSource) (err error) {
	request := view.PinRequest{Topic: c.Choice.Names[0], LeaseMs: c.bucket.lease.Milliseconds()}
	for _, partition := range c.Partitions {
		request.Partitions = append(request.Partitions, view.PinRange{Partition: partition})
	}
	take := func(ctx context.Context) (snapshot *bulk.Snapshot, err error) {
		source.pin.Release(ctx)
		if err := source.pin.Take(ctx, request); err != nil {
			return nil, err
		}
		snapshot, store, err := source.pin.Open(c.bucket.store)
		if err == nil && source.bucket == nil {
			source.bucket, err = open.ForCommand(ctx, store)
		}
		return snapshot, err
	}
	if source.snapshot, err = take(ctx); err != nil {
		return err
	}
	if source.pin.Held.Attached {
		source.renew = take
	}
	return nil
}
