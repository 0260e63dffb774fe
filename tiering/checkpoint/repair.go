package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Checkpoints share unchanged shards, so one damaged shard would affect every later checkpoint. The controller
// therefore reads the newest checkpoint back, and clears the digest of each damaged shard. The shard's writer, which
// may be a coordinator on another broker, then treats it as changed and writes it again. Until then, new roots still
// reference the damaged shard, so that a restore reports the loss.

const (
	// checkInterval is how often the newest checkpoint is read back. It leaves time to repair damage within an hour,
	// including a retry and a coordinator's report.
	checkInterval = 50 * time.Minute
	checkRetry    = 5 * time.Minute
	// checkVersion is the only byte of an rpc.Checkpoint request that asks the controller to verify the newest checkpoint
	// immediately.
	checkVersion = 3
)

func isDamaged(ref shardRef) bool { return ref.digest == [digestSize]byte{} }

// isUnreadable reports whether err means that a checkpoint object is corrupt, missing, archived or in a newer format.
func isUnreadable(err error) bool {
	_, corrupt := errors.AsType[*CorruptError](err)
	return corrupt || errors.Is(err, errRemoved) || errors.Is(err, objectstore.ErrArchived)
}

// findDamage reads a checkpoint, and returns the errors of its unreadable objects by key. known, which may be nil,
// stands in for an unreadable root.
func (w *Writer) findDamage(ctx context.Context, id command.CheckpointID, known *Root) (map[string]error, error) {
	bucket, cluster := w.options.Bucket, w.options.ClusterID
	damage, key := map[string]error{}, KeyOf(cluster, id)
	var root *Root
	object, err := bucket.Stat(ctx, key)
	if err == nil {
		root, err = readRoot(ctx, bucket, cluster, object)
	}
	switch {
	case errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, errRemoved):
		damage[key], root = &CorruptError{Key: key, Err: objectstore.ErrNotFound}, known
	case isUnreadable(err):
		damage[key], root = err, known
	case err != nil:
		return nil, err
	}
	if root == nil {
		return damage, nil
	}
	type result struct {
		key string
		err error
	}
	window := limit.Window[shardRef]{
		Items: objectstore.MaxRequests, Bytes: putBytes, Size: func(ref shardRef) int64 { return ref.bytes },
	}
	for read, err := range limit.Ordered(ctx, window, limit.Each(root.shards),
		func(ctx context.Context, ref shardRef) (result, error) {
			_, err := getShard(ctx, bucket, cluster, &ref)
			return result{ref.key(cluster), err}, nil
		}) {
		if isUnreadable(read.err) {
			damage[read.key] = read.err
		} else if err := errors.Join(err, read.err); err != nil {
			return nil, err
		}
	}
	return damage, ctx.Err()
}

// checkNewest reads the newest checkpoint back when that is due, and makes the next checkpoint replace any damaged
// objects. If the check itself fails, the next checkpoint is still written.
func (w *Writer) checkNewest(ctx context.Context) {
	if !w.suspected.Swap(false) && time.Now().Before(w.checkAt) {
		return
	}
	w.checkAt = time.Now().Add(checkInterval)
	if len(w.roots) == 0 || breakage.NoShardRepair {
		return
	}
	root := w.newest()
	damage, err := w.findDamage(objectstore.WithFlow(ctx, w), root.id(), root)
	if err != nil {
		w.checkAt = time.Now().Add(checkRetry)
		if ctx.Err() == nil {
			w.options.Logger.Warn("failed to check the latest checkpoint, retrying", "err", err)
		}
		return
	}
	if len(damage) == 0 {
		return
	}
	for key, err := range damage {
		if !w.lost { // if w.lost is set, the ownership check has already reported the damage
			w.options.Logger.Warn("found a damaged object in the latest checkpoint, writing it again", "key", key, "err", err)
		}
	}
	for i := range root.shards {
		if ref := &root.shards[i]; damage[ref.key(root.ClusterID)] != nil {
			clear(ref.digest[:])
		}
	}
	w.rootDamaged = w.rootDamaged || damage[root.Key()] != nil
	w.force, w.access, w.offsetsAt = true, nil, time.Time{}
	w.tracker.dirtyAll()
}

// countRepairs adds the damaged objects of the newest checkpoint that next replaces to the repairs metric, and logs
// their number.
func (w *Writer) countRepairs(next *Root) {
	repaired := 0
	if w.rootDamaged || w.lost {
		repaired++
	}
	for _, ref := range w.newest().shards {
		if isDamaged(ref) && !slices.Contains(next.shards, ref) {
			repaired++
		}
	}
	w.rootDamaged = false
	if repaired > 0 {
		w.metrics.repairs.Add(float64(repaired))
		w.options.Logger.Info("repaired the checkpoint", "objects", repaired, "checkpoint", next.Key())
	}
}

// Verify reads the newest recorded checkpoint, on any node, and returns the errors of its unreadable objects by key. If
// there are any, it asks the controller to write them again.
func (w *Writer) Verify(ctx context.Context) (map[string]error, error) {
	recorded, err := w.options.Quorum.Checkpoints()
	if err != nil || len(recorded) == 0 || !w.isShared(w.options.Metadata.Image()) {
		return nil, err
	}
	id := recorded[len(recorded)-1]
	damage, err := w.findDamage(ctx, id, nil)
	if err != nil || len(damage) == 0 {
		return nil, err
	}
	// If this node was paused or isolated, the controller may have replaced and deleted the checkpoint without its
	// knowledge.
	if err := w.options.Quorum.WaitReady(ctx); err != nil {
		return nil, err
	}
	if recorded, err = w.options.Quorum.Checkpoints(); err != nil {
		return nil, err
	}
	if !slices.Contains(recorded, id) {
		return nil, fmt.Errorf("%s: %w", KeyOf(w.options.ClusterID, id), errRemoved)
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if _, err := w.options.Quorum.Ask(ctx, rpc.Checkpoint, []byte{checkVersion}); err != nil {
		w.options.Logger.Warn("failed to ask the controller to repair the checkpoint", "err", err)
	}
	return damage, nil
}
