package checkpoint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// load reads the existing checkpoint roots, on which the next checkpoint builds.
func (w *Writer) load(ctx context.Context) error {
	if w.loaded {
		return nil
	}
	keys, err := listRoots(ctx, w.options.Bucket, w.options.ClusterID)
	if err != nil {
		return err
	}
	w.roots, w.orphans, w.force = nil, nil, true // force a checkpoint: the metadata may not have recorded the newest root
	w.strays, w.sweptAt, w.checkAt, w.access = nil, time.Time{}, time.Time{}, nil
	w.tracker.dirtyAll() // the newest readable checkpoint may be older than the last one written
	if w.lost {
		if keys, err = w.recordedOrOlder(keys); err != nil {
			return err
		}
	}
	for _, object := range keys {
		root, err := readRoot(ctx, w.options.Bucket, w.options.ClusterID, object)
		var corrupt *CorruptError
		switch {
		case errors.Is(err, errRemoved): // the previous controller deleted it
			continue
		case errors.As(err, &corrupt):
			w.options.Logger.Error("failed to read a checkpoint in the bucket; using other checkpoints", "err", err)
			w.orphans, w.rootDamaged = append(w.orphans, object.Key), true
			continue
		case err != nil:
			return fmt.Errorf("read the checkpoints of this cluster: %w", err)
		}
		w.roots, w.rootDamaged = append(w.roots, root), false
	}
	w.shardCount = w.shardCountOf(w.newest())
	err = w.loadWatermarks(ctx)
	w.loaded = err == nil
	return err
}

// recordedOrOlder drops the roots that are newer than the last checkpoint recorded in the metadata, and marks them for
// deletion. `firn tier adopt` discards those checkpoints.
func (w *Writer) recordedOrOlder(roots []objectstore.ObjectInfo) ([]objectstore.ObjectInfo, error) {
	recorded, err := w.options.Quorum.Checkpoints()
	return slices.DeleteFunc(roots, func(root objectstore.ObjectInfo) bool {
		later := len(recorded) == 0 || root.Key > KeyOf(w.options.ClusterID, recorded[len(recorded)-1])
		if later {
			w.orphans = append(w.orphans, root.Key)
		}
		return later
	}), err
}

// dropMissing removes from d the shards that are missing from the bucket, so that they are written again.
func (w *Writer) dropMissing(ctx context.Context, d *draft) error {
	present := map[string]bool{}
	err := w.options.Bucket.List(ctx, shardPrefix(w.options.ClusterID), "", func(object objectstore.ObjectInfo) error {
		present[object.Key] = true
		return nil
	})
	if err != nil {
		return fmt.Errorf("list the checkpoint shards: %w", err)
	}
	for id, ref := range d.refs {
		if !present[ref.key(w.options.ClusterID)] {
			d.drop(id)
		}
	}
	return nil
}

const (
	// sweepTimeout limits the listing of shards, so that millions of delete markers in a versioned bucket cannot delay
	// checkpoints.
	sweepTimeout = 30 * time.Second
	// sweepOverlap is how far before the previous sweep a listing of time-ordered shard ids starts. It must exceed both
	// the clock skew and the time to write a shard.
	sweepOverlap = time.Hour
)

// timedID overwrites the first half of an id with a timestamp. Such ids sort by time, and after nearly all random ids,
// which the shards of roots before version 7 have. So a sweep can skip the shards that it has already listed.
func timedID(id kafka.UUID, at time.Time) kafka.UUID {
	binary.BigEndian.PutUint64(id[:], 0xffff<<48|uint64(at.UnixMilli()))
	return id
}

// sweep finds shards that no checkpoint references, and queues them for deletion. A group coordinator may still report
// such a shard, so it is queued only if it is still unreferenced after strayFor.
func (w *Writer) sweep(ctx context.Context) error {
	if !w.sweptAt.IsZero() && time.Since(w.sweptAt) < strayFor {
		return nil
	}
	found, err := w.listShards(ctx)
	if err != nil {
		return fmt.Errorf("list the checkpoint shards: %w", err)
	}
	maps.Copy(found, w.strays)
	used := named(w.roots)
	maps.DeleteFunc(found, func(id kafka.UUID, _ bool) bool { return used[id] })
	for _, id := range slices.SortedFunc(maps.Keys(found), compareIDs) {
		if w.strays[id] {
			w.orphans = append(w.orphans, (&shardRef{id: id}).key(w.options.ClusterID))
			delete(found, id)
		}
	}
	w.strays, w.sweptAt = found, time.Now()
	return nil
}

// listShards returns the ids of the shards in the bucket. After a controller's first sweep, it may omit shards that the
// previous sweep already saw.
func (w *Writer) listShards(ctx context.Context) (map[kafka.UUID]bool, error) {
	prefix, after, ids := shardPrefix(w.options.ClusterID), "", map[kafka.UUID]bool{}
	if !w.sweptAt.IsZero() {
		after = prefix + timedID(kafka.UUID{}, w.options.Now().Add(-time.Since(w.sweptAt)-sweepOverlap)).Hex()
	}
	listing, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	err := w.options.Bucket.List(listing, prefix, after, func(object objectstore.ObjectInfo) error {
		name, isShard := strings.CutSuffix(object.Key[len(prefix):], shardSuffix)
		if id, err := parseHex(name); isShard && err == nil {
			ids[id] = true
		}
		return nil
	})
	if err != nil && listing.Err() != nil && ctx.Err() == nil {
		w.options.Logger.Warn("failed to list the checkpoint shards in time, so unused ones may stay; if the bucket is "+
			"versioned, add a lifecycle rule that removes expired delete markers", "err", err)
		return ids, nil
	}
	return ids, err
}

// named returns the ids of the shards that the roots reference.
func named(roots []*Root) map[kafka.UUID]bool {
	ids := map[kafka.UUID]bool{}
	for _, root := range roots {
		for _, ref := range root.shards {
			ids[ref.id] = true
		}
	}
	return ids
}

// clean deletes obsolete checkpoints, and the shards that no remaining checkpoint references. It runs after a new
// checkpoint is durable. A failure leaves only a few small objects, which the next start finds.
func (w *Writer) clean(ctx context.Context) error {
	if err := w.sweep(ctx); err != nil {
		return err
	}
	keys := w.orphans
	staying, surplus := w.thin()
	used := named(staying)
	for _, root := range surplus {
		keys = append(keys, root.Key()) // the root comes first, so that it is not deleted in a later batch than its shards
		for _, ref := range root.shards {
			if !used[ref.id] {
				used[ref.id] = true
				keys = append(keys, ref.key(w.options.ClusterID))
			}
		}
	}
	const batch = 1000 // the most keys that S3 deletes in one request
	for len(keys) > 0 {
		if err := w.checkControllerTerm(); err != nil {
			return err
		}
		some := keys[:min(len(keys), batch)]
		if err := w.options.Bucket.Delete(ctx, some...); err != nil {
			return fmt.Errorf("delete old checkpoints: %w", err)
		}
		keys = keys[len(some):]
	}
	w.orphans, w.roots = nil, staying
	return nil
}
