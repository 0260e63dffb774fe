package checkpoint

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// tracker records the changes since the last checkpoint, and the callers that wait for the next one.
type tracker struct {
	wake    chan struct{} // capacity 1; wakes the writer
	started chan struct{} // closed once the first image has been applied

	mu    sync.Mutex               // guards the fields below
	image *image.Image             // the latest applied metadata image
	dirty map[shardID]struct{}     // shards that may have changed; topic shards are numbered modulo maxTopicShards
	needs map[kafka.TopicID]uint64 // per topic, the metadata log index that a checkpoint must reach before uploads
	// needsAll is like needs, for all topics. It covers the unknown changes from before the node started.
	needsAll uint64
	others   uint64 // index of the last deletion of a topic, or change of settings or the feature level
	covered  uint64 // index up to which all changes are checkpointed
	// Highest metadata log index for which a caller on this broker has awaited or requested a checkpoint.
	awaited          uint64
	ordered          uint64            // highest metadata log index for which another broker has requested a checkpoint
	urgent           uint64            // index of the last change that must not wait for the interval
	flushesRequested int               // number of flush calls
	flushesDone      int               // number of flush calls that have been completed
	reported         map[uint32]report // each coordinator's latest shard report, by __consumer_offsets partition
	stopped          error             // why checkpoints are suspended, or nil
	changed          chan struct{}     // closed and replaced when covered, flushesDone or stopped changes
}

func newTracker() *tracker {
	return &tracker{
		wake: make(chan struct{}, 1), started: make(chan struct{}), image: image.Empty(), dirty: map[shardID]struct{}{},
		needs: map[kafka.TopicID]uint64{}, reported: map[uint32]report{}, changed: make(chan struct{}),
	}
}

// apply records a metadata change, and reports whether it undid the deletion of a topic or of records.
func (t *tracker) apply(img *image.Image, delta image.Delta) (undone bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.image
	t.image = img
	if delta.Reset {
		t.dirty[everyShard], t.needsAll = struct{}{}, img.Index
		select {
		case <-t.started:
		default:
			close(t.started)
		}
		return false
	}
	if isUrgent(before, img, delta) {
		t.urgent = delta.Index
	}
	if len(delta.TopicsDeleted)+len(delta.ConfigsChanged) > 0 || delta.FeaturesChanged {
		t.others = delta.Index
	}
	for _, topic := range delta.TopicsCreated {
		t.topicChanged(topic, delta.Index)
		undone = undone || topic.FirstEpoch > 0
	}
	for _, topic := range delta.TopicsDeleted {
		t.topicChanged(topic, delta.Index)
		delete(t.needs, topic.ID)
	}
	for _, resource := range delta.ConfigsChanged {
		if topic, found := img.Topic(resource.Name); found && resource.Topic {
			t.topicChanged(topic, delta.Index)
		}
	}
	for _, tp := range delta.PartitionsChanged {
		if unchanged(before, img, tp) {
			continue
		}
		t.dirty[shardOfPartition(tp, maxTopicShards)] = struct{}{}
		t.dirty[shardOfTopic(tp.ID, maxTopicShards)] = struct{}{} // the partition count may have changed
		if partition, found := img.PartitionByID(tp); found && partition.Tier == nil {
			t.needs[tp.ID] = delta.Index
		}
	}
	for _, id := range delta.ErasuresChanged {
		t.dirty[shardOfErasure(id)] = struct{}{}
	}
	for _, id := range delta.DeletedChanged {
		t.deletedChanged(id, img, before)
	}
	for _, tp := range delta.TierChanged {
		undone = t.tierChanged(tp, before, delta.Index) || undone
	}
	return undone
}

// tierChanged records a partition's new tier state, and reports whether it is the result of an undo.
func (t *tracker) tierChanged(tp kafka.TopicIDPartition, before *image.Image, index uint64) (undone bool) {
	t.dirty[shardOfPartition(tp, maxTopicShards)] = struct{}{}
	undone = shownAgain(before, t.image, tp)
	// A restore looks for segments only where the checkpoint has a tier state.
	if old, existed := before.PartitionByID(tp); undone || existed && old.Tier == nil {
		t.needs[tp.ID] = index
	}
	return undone
}

// shownAgain reports whether hidden records of a partition were brought back between two images. Segments do not record
// that, so a restore from an earlier checkpoint would hide and then remove them.
func shownAgain(before, after *image.Image, tp kafka.TopicIDPartition) bool {
	old, existed := before.PartitionByID(tp)
	next, exists := after.PartitionByID(tp)
	return existed && exists && old.Tier != nil && next.Tier != nil && next.Tier.VisibleStart() < old.Tier.VisibleStart()
}

// unchanged reports whether a partition's checkpointed state is equal in two images, as after an ISR change.
func unchanged(before, after *image.Image, tp kafka.TopicIDPartition) bool {
	old, existed := before.PartitionByID(tp)
	next, exists := after.PartitionByID(tp)
	return existed && exists && old.Epoch == next.Epoch && len(old.Replicas) == len(next.Replicas)
}

func (t *tracker) topicChanged(topic *image.Topic, index uint64) {
	t.needs[topic.ID] = index
	t.dirtyTopic(topic.ID, len(topic.Partitions))
}

// dirtyTopic marks the shards of a topic and its partitions as dirty. The caller must hold mu.
func (t *tracker) dirtyTopic(id kafka.TopicID, partitions int) {
	t.dirty[shardOfTopic(id, maxTopicShards)] = struct{}{}
	for i := range int32(partitions) {
		t.dirty[shardOfPartition(kafka.TopicIDPartition{ID: id, Partition: i}, maxTopicShards)] = struct{}{}
	}
}

// take returns the latest image, the dirty shards and the number of flush calls so far, and resets the dirty set. If
// the checkpoint fails, the caller must hand the dirty shards back with put.
func (t *tracker) take() (img *image.Image, dirty map[shardID]struct{}, asked int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	dirty, t.dirty = t.dirty, map[shardID]struct{}{}
	return t.image, dirty, t.flushesRequested
}

// dirtyAll marks all shards of topics, deleted topics and erasures as dirty.
func (t *tracker) dirtyAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dirty[everyShard] = struct{}{}
}

func (t *tracker) put(dirty map[shardID]struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id := range dirty {
		t.dirty[id] = struct{}{}
	}
}

// completeFlushes releases the calls of flush numbered up to asked, whose state the newest checkpoint now reflects.
func (t *tracker) completeFlushes(asked int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.flushesDone = asked
	t.notifyWaiters()
}

// isFlushing reports whether a flush has been requested but not completed.
func (t *tracker) isFlushing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.flushesRequested > t.flushesDone
}

// report records a coordinator's shard report.
func (t *tracker) report(report report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reported[report.ref.number] = report
}

// forget removes a report, unless a newer one has replaced it.
func (t *tracker) forget(report report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reported[report.ref.number] == report {
		delete(t.reported, report.ref.number)
	}
}

func (t *tracker) reports() []report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.reported))
}

// cover records that a checkpoint includes all changes up to index, and clears the stopped state.
func (t *tracker) cover(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, needed := range t.needs {
		if needed <= index {
			delete(t.needs, id)
		}
	}
	if index > t.covered || t.stopped != nil {
		t.covered, t.stopped = max(t.covered, index), nil
		t.notifyWaiters()
	}
}

// missing returns the highest metadata log index that is awaited on this broker but not yet checkpointed, or 0 if there
// is none.
func (t *tracker) missing() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.awaited <= t.covered {
		return 0
	}
	return t.awaited
}

// request marks a new checkpoint as awaited, and wakes the writer; see Writer.Request.
func (t *tracker) request() {
	t.mu.Lock()
	t.awaited = max(t.awaited, t.covered+1)
	t.mu.Unlock()
	t.nudge()
}

// order requests a checkpoint that covers index, unless one exists.
func (t *tracker) order(index uint64) {
	t.mu.Lock()
	t.ordered = max(t.ordered, index)
	t.mu.Unlock()
	t.nudge()
}

func (t *tracker) isOrdered(above uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ordered > above
}

// nudge wakes the writer.
func (t *tracker) nudge() {
	retry.Wake(t.wake)
}

// stop fails all waits with reason, until the next call of cover.
func (t *tracker) stop(reason error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = reason
	t.notifyWaiters()
}

// notifyWaiters wakes all waiters. The caller must hold mu.
func (t *tracker) notifyWaiters() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// await waits until a checkpoint includes a topic's latest definition; see Writer.Await.
func (t *tracker) await(ctx context.Context, topic kafka.TopicID) error {
	t.mu.Lock()
	index := max(t.needs[topic], t.needsAll)
	t.awaited = max(t.awaited, index)
	t.mu.Unlock()
	return t.until(ctx, func() bool { return t.covered >= index })
}

// awaitAll is like await for all topics. It also waits for topic deletions, and for changes to settings and the feature
// level.
func (t *tracker) awaitAll(ctx context.Context) error {
	t.mu.Lock()
	index := max(t.needsAll, t.others)
	for _, needed := range t.needs {
		index = max(index, needed)
	}
	t.awaited = max(t.awaited, index)
	t.mu.Unlock()
	return t.until(ctx, func() bool { return t.covered >= index })
}

// flush waits until a checkpoint reflects the state at the time of the call. If nothing has changed, the existing
// checkpoint suffices.
func (t *tracker) flush(ctx context.Context) error {
	t.mu.Lock()
	t.flushesRequested++
	number := t.flushesRequested
	t.mu.Unlock()
	return t.until(ctx, func() bool { return t.flushesDone >= number })
}

// until wakes the writer and blocks until holds returns true. It fails if the tracker is stopped or ctx ends. holds is
// called with mu held.
func (t *tracker) until(ctx context.Context, holds func() bool) error {
	for {
		t.mu.Lock()
		done, stopped, changed := holds(), t.stopped, t.changed
		t.mu.Unlock()
		if stopped != nil || done {
			return stopped
		}
		t.nudge()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
