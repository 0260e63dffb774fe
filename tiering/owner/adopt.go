package owner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// offline returns a checker for a stopped node. It uses the metadata as it is, without catching up with a quorum.
func offline(bucket objectstore.Bucket, metadata Metadata) *checker {
	return &checker{
		bucket: bucket, cluster: metadata.Image().ClusterID, metadata: metadata,
		catchUp: func(context.Context) error { return nil },
	}
}

// Check runs the ownership check once, for a command with exclusive access to a stopped node's metadata.
func Check(ctx context.Context, bucket objectstore.Bucket, metadata Metadata) error {
	v, err := offline(bucket, metadata).check(ctx)
	if err != nil {
		return err
	}
	return v.err()
}

// Inherit returns the bucket's newest checkpoint and generation, if the metadata lacks them and no adoption is pending.
// A quorum recovery continues from the contents of the bucket, and records them as its own. Inherit fails if the check
// reports WrongStore and the bucket contains no checkpoint newer than the metadata's.
func Inherit(ctx context.Context, bucket objectstore.Bucket, metadata Metadata) (command.BucketRecord, error) {
	var missed command.BucketRecord
	v, err := offline(bucket, metadata).check(ctx)
	switch {
	case err != nil || v.adopted:
		return missed, err
	case v.stop != nil && v.stop.Cause == WrongStore && newestOf(v.checkpoints).Compare(v.newest()) <= 0:
		return missed, v.stop
	}
	if newest := newestOf(v.checkpoints); newest.Compare(v.newest()) > 0 {
		missed.Checkpoints = []command.CheckpointID{newest}
	}
	if g := v.generation; g != nil && !g.token().IsZero() && g.number >= nextNumber(v.record.Generations, nil) {
		missed.Generations = []command.Generation{{Number: g.number, Token: g.token()}}
	}
	return missed, nil
}

// Adoption is an operator's request to continue with a bucket that fails the ownership check.
type Adoption struct {
	// Stop is why the bucket fails the check. It is nil if there is nothing to adopt.
	Stop *StopError
	// Pending is true if an adoption is already recorded in the bucket, but the controller has not yet completed it by
	// writing a checkpoint.
	Pending bool

	checker *checker
	verdict *verdict
}

// PlanAdoption checks a bucket against the metadata of a stopped node, and returns an Adoption that the caller can
// inspect and execute. It fails if another cluster owns the objects.
func PlanAdoption(ctx context.Context, bucket objectstore.Bucket, metadata Metadata) (*Adoption, error) {
	record, err := metadata.BucketRecord()
	if err != nil {
		return nil, err
	}
	// The results of the node's earlier checks are not available here, so assume the worst.
	c := offline(bucket, metadata)
	c.moved, c.suspect, c.unproved = true, newestOf(record.Checkpoints), newestOf(record.Checkpoints)
	c.suspect.Index = max(c.suspect.Index, 1)
	c.logEnds = logEndsOf(metadata.Image(), noLogs)
	v, err := c.check(ctx)
	if err != nil {
		return nil, err
	}
	if v.stop != nil && v.stop.Cause == TakenOver {
		return nil, v.stop
	}
	return &Adoption{Stop: v.stop, Pending: v.adopted, checker: c, verdict: v}, nil
}

// Reclaims returns the predecessor clusters whose objects the adoption would take over and that may still be running,
// because the bucket contains checkpoints of theirs.
func (a *Adoption) Reclaims() []kafka.UUID { return a.verdict.returned }

// Execute records the adoption in the bucket, and deletes nothing. The controller carries out the adoption with its
// next checkpoint, but only if its newest recorded checkpoint is the same as this node's. Calling Execute on an
// outdated node of a healthy cluster is therefore harmless.
func (a *Adoption) Execute(ctx context.Context, writer string, now time.Time) error {
	if a.Stop == nil {
		return nil
	}
	return a.checker.adopt(ctx, a.verdict, writer, now)
}

func (c *checker) adopt(ctx context.Context, v *verdict, writer string, now time.Time) error {
	for _, predecessor := range v.unclaimed {
		if err := checkpoint.Take(ctx, c.bucket, predecessor, c.cluster, now); err != nil {
			return err
		}
	}
	object := generation{
		number: nextNumber(v.record.Generations, v.generations), Writer: writer, WrittenAt: now.UnixMilli(),
		Adoption: &adoption{
			Checkpoint: checkpoint.KeyOf(c.cluster, v.newest()), Found: v.checkpointKeys(c.cluster),
			Ahead: v.stop.Cause == Ahead,
		},
	}
	created, err := object.create(ctx, c.bucket, c.cluster)
	if err == nil && !created {
		err = errors.New("another node is writing to the bucket under this cluster's id: stop it first")
	}
	return err
}

// AdoptedAt returns the time of the cluster's last adoption of the bucket in Unix milliseconds, or 0 if no valid time
// is recorded. With an adoption, an operator accepts the loss of any objects that are missing at that time. No time is
// recorded for an adoption that precedes the cluster's first checkpoint.
func (g *Guard) AdoptedAt(ctx context.Context) (int64, error) {
	return readAdoptedAt(ctx, g.options.Bucket, g.checker.cluster)
}

// giveUp carries out an adoption. It deletes old generations, and the checkpoints that a restore would prefer to this
// cluster's next one. If another copy of the cluster has written to the bucket, it marks the segments that end beyond
// the remote end as abandoned, so that a restore ignores them. Every step is idempotent.
func (c *checker) giveUp(ctx context.Context, v *verdict, now time.Time) error {
	if !v.newest().ID.IsZero() { // a cluster without a checkpoint has uploaded nothing that could be missing
		if err := writeAdoptedAt(ctx, c.bucket, c.cluster, now); err != nil {
			return fmt.Errorf("record the adoption: %w", err)
		}
	}
	if v.adoption.Adoption.Ahead {
		if err := c.abandonSegments(ctx); err != nil {
			return fmt.Errorf("mark the remote segments that were given up: %w", err)
		}
	}
	keys := keysOf(v.generations[:len(v.generations)-1])
	for _, id := range v.checkpoints {
		if id.Compare(v.newest()) > 0 {
			keys = append(keys, checkpoint.KeyOf(c.cluster, id))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	if err := c.bucket.Delete(ctx, keys...); err != nil {
		return fmt.Errorf("delete the checkpoints that were given up: %w", err)
	}
	return nil
}

func (c *checker) abandonSegments(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	var err error
	for _, topic := range ownTopics(c.metadata.Image()) {
		if err = c.listSegments(ctx, topic, func(key segment.Key) {
			if key.EndOffset > tierOf(topic, key.Partition.Partition).End {
				group.Go(func() error { return checkpoint.Abandon(ctx, c.bucket, key) })
			}
		}); err != nil {
			break
		}
	}
	return errors.Join(group.Wait(), err)
}

// listSegments calls visit for each of a topic's remote segments under this cluster's prefix. The segments of a
// partition are visited in offset order.
func (c *checker) listSegments(ctx context.Context, topic *image.Topic, visit func(segment.Key)) error {
	return c.bucket.List(ctx, segment.TopicPrefix(c.cluster, topic.ID), "", func(object objectstore.ObjectInfo) error {
		if key, err := segment.ParseKey(object.Key); err == nil && key.Kind == segment.KindSegment {
			visit(key)
		}
		return nil
	})
}

// tierOf returns a partition's tier state, or the zero value if the partition is unknown or was never tiered.
func tierOf(topic *image.Topic, partition int32) image.TierState {
	if int(partition) >= len(topic.Partitions) || topic.Partitions[partition].Tier == nil {
		return image.TierState{}
	}
	return *topic.Partitions[partition].Tier
}
