package owner

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// evidence holds the ownership records read from a bucket.
type evidence struct {
	claims
	checkpoints []command.CheckpointID // oldest first; the listing may skip old ones
	generations []listed               // oldest first; the listing may skip old ones
	adoption    *generation            // the newest generation, if it is an adoption
	generation  *generation            // the newest generation that is not an adoption, or nil
	// Predecessors that lack this cluster's takeover claim and have a checkpoint, and so can be restored again.
	returned []kafka.UUID
	read     map[listed]known // the generation objects that were read, cached for the next check
}

// claims summarizes the claims on a cluster and its predecessors.
type claims struct {
	takenOver *StopError   // nil unless a claim names another cluster
	unclaimed []kafka.UUID // predecessors for which the claim written by the restore is missing
}

func readClaims(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, predecessors []kafka.UUID) (
	found claims, err error,
) {
	for _, id := range append([]kafka.UUID{cluster}, predecessors...) {
		switch owner, err := checkpoint.Owner(ctx, bucket, id); {
		case err != nil:
			return found, err
		case owner == cluster:
		case owner == id:
			found.unclaimed = append(found.unclaimed, id)
		default:
			return claims{takenOver: ownedBy(owner, id)}, nil
		}
	}
	return found, nil
}

func ownedBy(owner, cluster kafka.UUID) *StopError {
	return stop(TakenOver, "cluster %s owns the data of cluster %s in the bucket", owner.Hex(), cluster.Hex())
}

// start holds the checkpoint and generation at which a check begins its listings. The zero value lists everything.
type start struct {
	checkpoint command.CheckpointID
	generation uint64
}

// gather reads the bucket's ownership records. A verdict depends only on the cluster's last checkpoint, any later
// checkpoints and the newest generation, so the listings start at known keys. In a versioned bucket, this avoids
// scanning a delete marker for each earlier key.
//
// It lists everything if that checkpoint or generation is missing. It also does so if there is an adoption, or if the
// store's URL has changed and an adoption may follow, because an adoption names all checkpoints in the bucket.
func (c *checker) gather(ctx context.Context, record command.BucketRecord) (*evidence, error) {
	var from start
	if !c.moved {
		from = start{newestOf(record.Checkpoints), c.oldest}
		if c.oldest == 0 && len(record.Generations) > 0 {
			from.generation = record.Generations[0].Number
		}
	}
	e, err := c.gatherFrom(ctx, record.Predecessors, from)
	if err == nil && from != (start{}) &&
		(!e.has(from.checkpoint) || e.adoption != nil || e.generation == nil && from.generation > 0) {
		e, err = c.gatherFrom(ctx, record.Predecessors, start{})
	}
	if err != nil {
		return nil, err
	}
	c.read = e.read
	if len(e.generations) > 0 {
		c.oldest = e.generations[0].number
	}
	return e, nil
}

// gatherFrom reads the claims, and lists the checkpoints and generations starting at from. It downloads the newest
// generation, or uses the cached copy once that has been read readsBeforeTrust times.
func (c *checker) gatherFrom(ctx context.Context, predecessors []kafka.UUID, from start) (*evidence, error) {
	e := &evidence{}
	var group errgroup.Group
	group.Go(func() (err error) {
		e.claims, err = readClaims(ctx, c.bucket, c.cluster, predecessors)
		if err == nil {
			e.returned, err = withCheckpoints(ctx, c.bucket, e.unclaimed)
		}
		return err
	})
	group.Go(func() (err error) {
		e.checkpoints, err = checkpoint.ListIDsFrom(ctx, c.bucket, c.cluster, from.checkpoint)
		return err
	})
	group.Go(func() (err error) {
		if e.generations, err = listGenerations(ctx, c.bucket, c.cluster, from.generation); err != nil {
			return err
		}
		return c.readNewest(ctx, e)
	})
	if err := group.Wait(); err != nil && e.takenOver == nil {
		return nil, fmt.Errorf("check who owns the bucket: %w", err)
	}
	return e, nil
}

func withCheckpoints(ctx context.Context, bucket objectstore.Bucket, clusters []kafka.UUID) ([]kafka.UUID, error) {
	var found []kafka.UUID
	for _, cluster := range clusters {
		newest, err := checkpoint.NewestKey(ctx, bucket, cluster)
		if err != nil {
			return nil, err
		}
		if newest != "" {
			found = append(found, cluster)
		}
	}
	return found, nil
}

// known is a cached generation, with the number of checks that have downloaded it.
type known struct {
	*generation
	reads int
}

// readsBeforeTrust is the number of checks that download a generation before the cached copy is used instead. One is
// not enough, because a store without conditional writes lets a clone overwrite a new generation.
const readsBeforeTrust = 2

func (c *checker) readNewest(ctx context.Context, e *evidence) error {
	read := map[listed]known{}
	for _, object := range slices.Backward(e.generations) {
		found := c.read[object]
		if found.reads < readsBeforeTrust {
			g, err := readGeneration(ctx, c.bucket, object)
			if err != nil {
				return err
			}
			found = known{g, found.reads + 1}
		}
		read[object] = found
		if found.Adoption == nil {
			e.generation = found.generation
			break
		}
		e.adoption = cmp.Or(e.adoption, found.generation)
	}
	e.read = read
	return nil
}

// has reports whether the checkpoint id was found in the bucket. It returns true for the zero id, which means no
// checkpoint.
func (e *evidence) has(id command.CheckpointID) bool {
	return id == command.CheckpointID{} || slices.Contains(e.checkpoints, id)
}

// newestOf returns the last checkpoint of a list, or zero.
func newestOf(checkpoints []command.CheckpointID) command.CheckpointID {
	if len(checkpoints) == 0 {
		return command.CheckpointID{}
	}
	return checkpoints[len(checkpoints)-1]
}

func (e *evidence) checkpointKeys(cluster kafka.UUID) []string {
	keys := make([]string, len(e.checkpoints))
	for i, id := range e.checkpoints {
		keys[i] = checkpoint.KeyOf(cluster, id)
	}
	return keys
}
