package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Metadata is the metadata of a running or a stopped node.
type Metadata interface {
	Image() *image.Image
	// Items returns a partition's tier state and the top level of its manifest, even if the topic is deleted.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	BucketRecord() (command.BucketRecord, error)
}

// checker compares the metadata with a bucket. It is not safe for concurrent use.
type checker struct {
	bucket   objectstore.Bucket
	cluster  kafka.UUID
	metadata Metadata
	// catchUp blocks until every committed command has been applied to the metadata.
	catchUp func(context.Context) error
	// suspect is a checkpoint whose index was beyond the metadata log when it was first seen, or zero. It is remembered
	// because the log may grow past that index.
	suspect command.CheckpointID
	// carrying is the generation number of the adoption that this node has started to carry out, or 0.
	carrying uint64
	// moved is true if the store may be an incomplete copy, because its URL differs from the last one that passed the
	// check. PlanAdoption always assumes so. unproved is then the cluster's newest checkpoint at the time of the change.
	// Its presence in the new store does not prove that segments uploaded after it were copied.
	moved    bool
	unproved command.CheckpointID
	// logEnds holds the end offsets beyond which checkUploads expects no records in the bucket; nil skips that test. A
	// Guard sets it when a node starts after a crash, and clears it once a check has passed. PlanAdoption sets it to the
	// remote ends.
	logEnds map[kafka.TopicIDPartition]int64
	uploads Uploads // see Options.Uploads
	// missing is the key of the segment whose absence last showed that the store is wrong, or "". Checks keep looking for
	// it even after retention removes it from the log: deletions are blocked in the meantime, so the right store must
	// still contain it.
	missing string
	// owned is true if the last completed check passed, even if that was before a restart.
	owned bool

	read   map[listed]known
	oldest uint64 // number of the oldest generation that the last check listed, or 0
}

// verdict is the result of a completed ownership check.
type verdict struct {
	*evidence
	record command.BucketRecord
	stop   *StopError // nil if the cluster owns the bucket
	// lost is true if writes to the bucket must wait until the controller has written a new checkpoint, because the latest
	// one is missing from the bucket or the bucket was adopted.
	lost bool
	// adopted is true if the next checkpoint carries out an operator's adoption of the bucket.
	adopted bool
	// beyond is the checkpoint that failed the check by being ahead of the metadata log, or zero.
	beyond command.CheckpointID
}

func (v *verdict) newest() command.CheckpointID { return newestOf(v.record.Checkpoints) }

const (
	// maxAttempts is the number of times that a check is tried if the cluster keeps changing the bucket while it runs.
	maxAttempts = 3
	// gatherTimeout limits reading the ownership records, which takes a few small requests with retries. catchUpTimeout
	// limits a wait for the metadata quorum, and allows for two controller elections.
	gatherTimeout  = time.Minute
	catchUpTimeout = 15 * time.Second
	// indexesOfOneHistory is half the gap that a quorum recovery leaves in metadata log indexes. Two indexes that differ
	// by more are taken to lie on opposite sides of a recovery.
	indexesOfOneHistory = 1 << 31
)

// outageError wraps the error of a check that could not reach the store. It is no evidence against ownership.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

func (c *checker) check(ctx context.Context) (v *verdict, err error) {
	for range maxAttempts {
		if v, err = c.checkOnce(ctx); !errors.Is(err, errChanged) {
			break
		}
	}
	if err == nil && v.stop == nil {
		c.missing = ""
	}
	return v, err
}

func (c *checker) checkOnce(ctx context.Context) (*verdict, error) {
	before, err := c.metadata.BucketRecord()
	if err != nil {
		return nil, err
	}
	gathering, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	e, err := c.gather(gathering, before)
	if errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
		return nil, outageError{err}
	}
	if err != nil {
		return nil, err
	}
	v := c.judge(e, before)
	if e.takenOver == nil && (v.stop != nil || v.lost) {
		// The mismatch may only mean that this node's metadata is behind. Catch up, so that the metadata includes everything
		// that the cluster wrote before the bucket was listed, and judge again.
		now, err := c.current(ctx)
		if err != nil {
			return nil, err
		}
		if newest := newestOf(now.Checkpoints); newest != v.newest() && !e.has(newest) {
			return nil, errChanged
		}
		v = c.judge(e, now)
	}
	if v.stop == nil && !v.adopted && (v.lost || c.moved && c.unproved == v.newest()) {
		v.stop, err = c.checkSegments(ctx, v)
	}
	if err == nil && v.stop == nil && !v.adopted && c.logEnds != nil {
		v.stop, err = c.checkUploads(ctx)
	}
	return v, err
}

func (c *checker) current(ctx context.Context) (command.BucketRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := c.catchUp(ctx); err != nil {
		return command.BucketRecord{}, fmt.Errorf("check who owns the bucket: %w", err)
	}
	return c.metadata.BucketRecord()
}

// judge compares the bucket's ownership records with those in the metadata. It does not look at segments.
func (c *checker) judge(e *evidence, record command.BucketRecord) *verdict {
	v := &verdict{evidence: e, record: record}
	own, theirs := v.newest(), newestOf(e.checkpoints)
	v.lost = !e.has(own)
	adopts := e.adoption != nil && e.adoption.Adoption.Checkpoint == checkpoint.KeyOf(c.cluster, own)
	switch {
	case e.takenOver != nil:
		v.stop = e.takenOver
	case adopts && len(e.unclaimed) == 0 && (c.carrying == e.adoption.number || c.allFound(e, e.checkpoints)):
		v.lost, v.adopted = true, true
	case e.adoption != nil && !adopts && v.lost && c.allFound(e, record.Checkpoints):
		// This cluster has written no checkpoint since the adoption.
		v.stop = stop(Ahead, "another copy of the metadata has adopted it: %s", e.adoption.origin())
	case e.generation != nil && e.generation.standingIn(record.Generations) == foreign:
		v.stop = stop(Ahead, "%s, which the metadata lacks", e.generation.origin())
		if theirs.Compare(own) > 0 && theirs.Index+indexesOfOneHistory < c.metadata.Image().Index {
			v.stop = stop(Ahead, "lost voters have run with their old disks after the quorum recovery: %s",
				e.generation.origin())
			v.stop.lostVoters = true
		}
	case theirs.Compare(own) > 0 && c.isBeyond(theirs):
		v.stop = stop(Ahead, "it has the checkpoint %s, which the metadata lacks", checkpoint.KeyOf(c.cluster, theirs))
		v.beyond = theirs
	case len(e.unclaimed) > 0:
		v.stop = v.judgeUnclaimed()
	}
	return v
}

// judgeUnclaimed returns the error for a bucket that lacks this cluster's claims on its predecessors, the clusters it
// was restored from. It returns nil if the claims are missing only because the predecessors' prefixes were deleted.
func (v *verdict) judgeUnclaimed() *StopError {
	switch {
	case v.lost:
		return stop(WrongStore, "it lacks the latest checkpoint, and the claim on cluster %s", v.unclaimed[0].Hex())
	case len(v.returned) > 0: // an operator has returned the objects to the predecessor
		return ownedBy(v.returned[0], v.returned[0])
	case len(v.record.Checkpoints) == 0: // nothing shows that this cluster ever had the claim
		return ownedBy(v.unclaimed[0], v.unclaimed[0])
	}
	return nil
}

// isBeyond reports whether a checkpoint is ahead of this cluster's metadata log, or was when first seen, and so was
// written by another copy of the cluster. Being absent from the metadata is not enough, because a controller can fail
// between writing a checkpoint and recording it.
func (c *checker) isBeyond(id command.CheckpointID) bool {
	return id.Index > c.metadata.Image().Index || c.suspect != command.CheckpointID{} && id.Compare(c.suspect) >= 0
}

// allFound reports whether each of the given checkpoints that is in the bucket was already there at the adoption.
func (c *checker) allFound(e *evidence, checkpoints []command.CheckpointID) bool {
	return !slices.ContainsFunc(checkpoints, func(id command.CheckpointID) bool {
		return e.has(id) && !slices.Contains(e.adoption.Adoption.Found, checkpoint.KeyOf(c.cluster, id))
	})
}
