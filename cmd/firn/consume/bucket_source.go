package consume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// bucketSource is an open bucket with a snapshot of one topic's remote segments. Unless they are pinned, only
// firn.tier.gc.grace.ms delays their deletion.
type bucketSource struct {
	bucket   *objectstore.Store
	snapshot *bulk.Snapshot
	// logEnds holds the end offsets visible to consumers when the pin was created, if the broker reported them.
	logEnds map[int32]int64
	// highWatermarks exceed logEnds where an open transaction holds records back.
	highWatermarks map[int32]int64
	// renew takes a new snapshot, for use after an object has been deleted. It is set with --no-broker and for an attached
	// topic. Otherwise it is nil, because the pin protects the snapshot's objects.
	renew func(ctx context.Context) (*bulk.Snapshot, error)
	// unpin releases the pin. It is nil if there is no pin.
	unpin func(ctx context.Context) error
	// extend gives the pin a new lease, which is next due at extendAt. It is nil if there is no pin.
	extend       func(ctx context.Context) error
	lease        time.Duration
	extendAt     time.Time
	extendFailed bool
}

const (
	// RenewalsPerLease is how often a pin is renewed during its lease, so that it survives failed renewals.
	RenewalsPerLease = 4
	// RenewalRetry is the longest wait after a failed renewal.
	RenewalRetry = time.Minute
	// renewalTimeout limits how long a renewal can delay the output.
	renewalTimeout = 15 * time.Second
)

// keepPin renews the pin's lease if that is due. Call it only on progress, because a pin delays erasures. A failure is
// only a warning: the read fails if it later misses an object.
func (s *bucketSource) keepPin(ctx context.Context, notes io.Writer) {
	if s.extend == nil || time.Now().Before(s.extendAt) {
		return
	}
	limited, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	err, wait := s.extend(limited), s.lease/RenewalsPerLease
	if err != nil {
		if wait = min(wait, RenewalRetry); !s.extendFailed && ctx.Err() == nil {
			fmt.Fprintf(notes, "firn: failed to renew the pin: %s\n", cli.ErrorLine(ctx, err))
		}
	}
	s.extendAt, s.extendFailed = time.Now().Add(wait), err != nil
}

// openBucketSource opens the object store and takes a snapshot of the topic.
func (c *Request) openBucketSource(ctx context.Context, notes io.Writer) (*bucketSource, error) {
	topic, source := c.Choice.Names[0], &bucketSource{logEnds: map[int32]int64{}}
	var err error
	if c.bucket.store != StoreOfBroker {
		if source.bucket, err = openStore(ctx, c.bucket.store); err != nil {
			return nil, err
		}
	}
	if c.bucket.noBroker {
		err = source.readCheckpoint(ctx, c.bucket.cluster, topic, notes)
	} else {
		err = c.pin(ctx, source, topic)
	}
	if err != nil {
		source.close(ctx, notes)
		return nil, err
	}
	return source, nil
}

func openStore(ctx context.Context, location string) (*objectstore.Store, error) {
	return open.ForCommand(ctx, location)
}

// close releases the pin, even after an interrupt, and closes the store.
func (s *bucketSource) close(ctx context.Context, notes io.Writer) {
	if s.unpin != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.InterruptGrace)
		defer cancel()
		if err := s.unpin(ctx); err != nil {
			fmt.Fprintf(notes, "firn: failed to release the pin; the broker keeps the objects until the lease expires: %s\n",
				cli.ErrorLine(ctx, err))
		}
	}
	if s.bucket != nil {
		if err := s.bucket.Close(); err != nil {
			fmt.Fprintf(notes, "firn: close the object store: %s\n", cli.ErrorLine(ctx, err))
		}
	}
}

// pin asks the broker to pin the topic's objects, and builds the snapshot from its response.
func (c *Request) pin(ctx context.Context, source *bucketSource, topic string) error {
	request := view.PinRequest{Topic: topic, LeaseMs: c.bucket.lease.Milliseconds()}
	for _, partition := range c.Partitions {
		request.Partitions = append(request.Partitions, view.PinRange{Partition: partition})
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// Wait for the response even after an interrupt, because releasing the pin needs its id.
	var pin view.Pin
	const path = view.PathPins + view.ReadsAllFormats
	if err := c.bucket.server.Send(context.WithoutCancel(ctx), path, request, &pin); err != nil {
		return err
	}
	source.unpin = func(ctx context.Context) error {
		var ended view.PinStatus
		return c.bucket.server.Delete(ctx, view.PathPins+"/"+pin.ID, &ended)
	}
	source.lease, source.extendAt = c.bucket.lease, time.Now().Add(c.bucket.lease/RenewalsPerLease)
	source.extend = func(ctx context.Context) error {
		path := fmt.Sprintf("%s/%s?lease.ms=%d", view.PathPins, pin.ID, request.LeaseMs)
		return c.bucket.server.Post(ctx, path, &view.PinStatus{})
	}
	var err error
	if source.snapshot, err = PinnedSnapshot(&pin); err != nil {
		return fmt.Errorf("parse the broker's response: %w", err)
	}
	source.highWatermarks = make(map[int32]int64, len(pin.Partitions))
	for _, p := range pin.Partitions {
		end := p.HighWatermark
		source.highWatermarks[p.Partition] = end
		if c.Isolation == cli.ReadCommitted {
			end = p.LastStableOffset
		}
		if end >= 0 {
			source.logEnds[p.Partition] = end
		}
	}
	if pin.Attached {
		source.renew = func(ctx context.Context) (*bulk.Snapshot, error) {
			_ = source.unpin(ctx) // if this fails, the old pin expires with its lease
			newer := &bucketSource{bucket: source.bucket, logEnds: map[int32]int64{}}
			err := c.pin(ctx, newer, topic)
			source.unpin, source.extend = newer.unpin, newer.extend
			return newer.snapshot, err
		}
	}
	if source.bucket != nil {
		return nil
	}
	if pin.Store == "" {
		return errors.New("the broker did not report its object store: use --from-bucket URL")
	}
	source.bucket, err = openStore(ctx, pin.Store)
	return err
}

// PinnedSnapshot converts a broker's pin response to a snapshot.
func PinnedSnapshot(pin *view.Pin) (*bulk.Snapshot, error) {
	snapshot := &bulk.Snapshot{Topic: pin.Topic, Index: pin.Index}
	var err error
	if snapshot.ClusterID, err = checkpoint.ParseClusterID(pin.ClusterID); err != nil {
		return nil, err
	}
	if snapshot.Pin, err = checkpoint.ParseClusterID(pin.ID); err != nil {
		return nil, err
	}
	if snapshot.TopicID, err = kafka.ParseUUID(pin.TopicID); err != nil {
		return nil, err
	}
	for _, text := range pin.Origins {
		origin, err := checkpoint.ParseClusterID(text)
		if err != nil {
			return nil, err
		}
		snapshot.Origins = append(snapshot.Origins, origin)
	}
	for i := range pin.Partitions {
		p := &pin.Partitions[i]
		items, err := command.ParseItems(p.Items)
		if err != nil {
			return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
		}
		snapshot.Partitions = append(snapshot.Partitions, bulk.Partition{
			Partition: p.Partition, Start: p.Start, End: p.End, Items: items,
		})
	}
	return snapshot, nil
}

// readCheckpoint builds the snapshot from the bucket's checkpoint, without contacting a broker.
func (s *bucketSource) readCheckpoint(ctx context.Context, cluster, topic string, notes io.Writer) (err error) {
	var id kafka.UUID
	if cluster != "" {
		if id, err = checkpoint.ParseClusterID(cluster); err != nil {
			return fmt.Errorf("--cluster: %w", err)
		}
	}
	s.renew = func(ctx context.Context) (*bulk.Snapshot, error) { return bulk.FromBucket(ctx, s.bucket, id, topic) }
	if s.snapshot, err = s.renew(ctx); err != nil {
		return err
	}
	for _, damaged := range s.snapshot.Damaged {
		fmt.Fprintf(notes, "firn: skipped: %s\n", damaged)
	}
	fmt.Fprintf(notes, "firn: reading the checkpoint of %s and the objects uploaded since, without records that are "+
		"only on brokers; only the grace period (firn.tier.gc.grace.ms) protects these objects from deletion\n",
		time.UnixMilli(s.snapshot.WrittenAt).UTC().Format(time.RFC3339))
	return nil
}

// scan returns a records.Scan that reads a partition from the bucket.
func (s *bucketSource) scan(ctx context.Context, partition int32) records.Scan {
	return func(from, to int64, visit func([]*kgo.Record) error) error {
		if from >= to {
			return nil
		}
		reader := bulk.NewReader(bulk.Options{Bucket: s.bucket, Snapshot: s.snapshot})
		return bulk.Read(ctx, reader, []bulk.Range{{Partition: partition, From: from, To: to}}, chunkDecoder(s.snapshot),
			func(_ bulk.Delivered, fetched *kgo.FetchPartition) error { return visit(fetched.Records) })
	}
}
