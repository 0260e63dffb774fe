package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// In addition to the newest checkpoints, up to olderKept older ones are retained: the last of each olderPeriod. Records
// reach the bucket up to firn.tier.roll.ms (an hour by default) later than committed offsets do, so a restore that
// rewinds groups needs committed offsets of that age.
const (
	olderPeriod = 30 * time.Minute
	olderKept   = 6
)

// thin divides the checkpoints into those to keep and those to delete, both oldest first.
func (w *Writer) thin() (staying, surplus []*Root) {
	first := 0
	if !w.needsUnguarded() {
		first = w.unguarded()
	}
	period := func(i int) int64 { return w.roots[i].WrittenAt / olderPeriod.Milliseconds() }
	for i, root := range slices.Backward(w.roots) {
		if i >= first && (len(staying) < kept || len(staying) < kept+olderKept && period(i) != period(i+1)) {
			staying = append(staying, root)
		} else {
			surplus = append(surplus, root)
		}
	}
	slices.Reverse(staying)
	slices.Reverse(surplus)
	return staying, surplus
}

// ReadBefore reads the newest readable checkpoint written before the given time, in Unix milliseconds. It returns
// ErrNone if there is none. The objects that its manifests reference may have been deleted.
func ReadBefore(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, before int64) (*Checkpoint, error) {
	keys, err := listRoots(ctx, bucket, cluster)
	if err != nil {
		return nil, err
	}
	cache := shardCache{}
	for _, object := range slices.Backward(keys) {
		root, err := readRoot(ctx, bucket, cluster, object)
		if err == nil && root.WrittenAt < before {
			var read *Checkpoint
			if read, err = cache.readAt(ctx, bucket, cluster, object); err == nil {
				return read, nil
			}
		}
		if err != nil && !isUnreadable(err) {
			return nil, fmt.Errorf("read an older checkpoint of cluster %s: %w", cluster.Hex(), err)
		}
	}
	return nil, ErrNone
}

// SalvageGroupsBefore is like ReadBefore, but tolerates lost shards and returns only the root and the groups. Groups
// from a lost shard come from an older checkpoint or are missing.
func SalvageGroupsBefore(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, before int64) (
	*Checkpoint, error,
) {
	s := &salvage{bucket: bucket, cluster: cluster}
	err := s.readRoots(ctx)
	i := slices.IndexFunc(s.roots, func(root *Root) bool { return root.WrittenAt < before })
	if err == nil && i >= 0 {
		s.roots = s.roots[i:]
		err = s.readShards(ctx)
	}
	switch {
	case errors.Is(err, ErrNewerFormat), err == nil && i < 0:
		return nil, ErrNone
	case err != nil:
		return nil, fmt.Errorf("read an older checkpoint of cluster %s: %w", cluster.Hex(), err)
	}
	return &Checkpoint{Root: *s.roots[0], Groups: joinGroups(s.shards)}, nil
}
