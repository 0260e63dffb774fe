package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// ErrNewerFormat means that a checkpoint object is intact, but in a format that this release cannot read.
var ErrNewerFormat = errors.New("a newer release has written it")

// Follower repeatedly reads a cluster's newest checkpoint, downloading only the shards that have changed. It skips the
// watermark shards, which change in every checkpoint. The zero value is ready to use. It is not safe for concurrent
// use.
type Follower struct {
	last   *Checkpoint
	shards shardCache
}

// Newest returns the newest checkpoint, and never falls back to an older one. If it is unchanged since the last call,
// Newest sends only one request and returns the same pointer.
func (f *Follower) Newest(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (*Checkpoint, error) {
	roots, err := f.list(ctx, bucket, cluster)
	if err != nil {
		return nil, err
	}
	if len(roots) == 0 {
		return nil, fmt.Errorf("cluster %s: %w", cluster.Hex(), ErrNone)
	}
	newest := roots[len(roots)-1]
	if f.last != nil && f.last.Root.Key() == newest.Key {
		return f.last, nil
	}
	root, err := readRoot(ctx, bucket, cluster, newest)
	if err != nil {
		return nil, err
	}
	root.shards = slices.DeleteFunc(root.shards, holdsWatermarks)
	if f.shards == nil {
		f.shards = shardCache{}
	}
	refs := root.refs()
	maps.DeleteFunc(f.shards, func(ref shardRef, _ *shard) bool { return refs[ref.shardID] != ref })
	read, err := f.shards.readShards(ctx, bucket, root)
	if err == nil {
		f.last = read
	}
	return read, err
}

// list lists the checkpoint roots from the last one read onward. If that finds none, it lists all roots.
func (f *Follower) list(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (
	[]objectstore.ObjectInfo, error,
) {
	if f.last != nil {
		if roots, err := listRootsFrom(ctx, bucket, cluster, f.last.Root.id()); err != nil || len(roots) > 0 {
			return roots, err
		}
	}
	return listRoots(ctx, bucket, cluster)
}

// Claims returns the chain of takeovers from a cluster to the current owner of its objects, oldest first. A claim is
// the object that a restored cluster writes to take over its predecessor's prefix in the bucket.
func Claims(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (claims []*TakenError, err error) {
	for owner := cluster; len(claims) < maxSuccessions; {
		taken, err := successor(ctx, bucket, owner)
		if err != nil || taken == nil {
			return claims, err
		}
		claims, owner = append(claims, taken), taken.Successor
	}
	return claims, fmt.Errorf("the chain of claims on cluster %s does not end: one of them was created manually",
		cluster.Hex())
}
