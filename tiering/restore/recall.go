package restore

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// recallBytes limits the total size of the segment tails that one Recall reads concurrently. A tail above the limit is
// read on its own.
const recallBytes = 32 << 20

type recallFlow struct{}

// Recall returns a storage.Recall for a broker that has lost a log, but not the metadata. It reads the state needed
// to restart the log at an offset from the tail of the remote segment that ends there.
func Recall(bucket segment.Getter, manifests *manifest.Manifests) storage.Recall {
	memory := semaphore.NewWeighted(recallBytes)
	return func(ctx context.Context, id kafka.TopicIDPartition, endOffset int64) (*storage.RestoredLog, error) {
		ctx = objectstore.WithFlow(ctx, recallFlow{})
		tree, err := manifests.GetEvenIfDeleted(ctx, id)
		if err != nil {
			return nil, err
		}
		entry, found, err := tree.Find(ctx, endOffset-1)
		if err != nil {
			return nil, markDamage(err)
		}
		if !found || entry.EndOffset != endOffset {
			return nil, fmt.Errorf("the manifest has no segment that ends at offset %d", endOffset)
		}
		bytes := min(int64(entry.TailBytes), recallBytes)
		if err := memory.Acquire(ctx, bytes); err != nil {
			return nil, err
		}
		defer memory.Release(bytes)
		tail, err := tree.ReadTail(ctx, bucket, entry)
		if err != nil {
			return nil, markDamage(err)
		}
		return &storage.RestoredLog{
			Epochs: tail.LeaderEpochs, Producers: producersOf(tail, tree.LeaderEpoch),
		}, nil
	}
}

func markDamage(err error) error {
	if manifest.IsDamaged(err) || segment.IsCorrupt(err) {
		return fmt.Errorf("%w: %w", storage.ErrRemoteDamaged, err)
	}
	return err
}
