package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Listed summarizes a checkpoint for List.
type Listed struct {
	Key       string // the key of the checkpoint's root
	WrittenAt int64  // Unix milliseconds, or −1 if the checkpoint is damaged
	Topics    int
	Damage    string // why it cannot be read; empty if it can
}

// List reads the checkpoints of a cluster, the newest first.
func List(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (all []Listed, err error) {
	roots, err := listRoots(ctx, bucket, cluster)
	if err != nil {
		return nil, err
	}
	cache := shardCache{}
	for _, object := range slices.Backward(roots) {
		switch read, err := cache.readAt(ctx, bucket, cluster, object); {
		case err == nil:
			all = append(all, Listed{Key: object.Key, WrittenAt: read.Root.WrittenAt, Topics: len(read.Topics)})
		case errors.Is(err, errRemoved):
		case errors.As(err, new(*CorruptError)):
			all = append(all, Listed{Key: object.Key, WrittenAt: -1, Damage: err.Error()})
		default:
			return nil, fmt.Errorf("read the checkpoints of cluster %s: %w", cluster.Hex(), err)
		}
	}
	return all, nil
}
