package backup

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// maxPointWait is the longest time that segment uploads and record removals wait at the Gate for a restore point.
const maxPointWait = time.Minute

// shortPointWait replaces maxPointWait for the schemas topic, and for a partition whose replica runs out of space.
const shortPointWait = 10 * time.Second

// Gate keeps irreversible work (uploads, removals and compaction) from overtaking the newest restore point. While the
// backup is off, it allows everything.
type Gate struct {
	image  func() *image.Image
	layers func(*image.Image) settings.BrokerLayers
	on     atomic.Bool

	mu        sync.Mutex // guards the fields below; a leaf lock
	wake      func(kafka.TopicPartition)
	held      map[kafka.TopicIDPartition]held
	sampled   map[kafka.TopicIDPartition]int64 // high watermarks sampled by the running round
	compacted map[kafka.TopicIDPartition]int64 // the highest offset that MayCompact has allowed
	waiting   map[kafka.TopicPartition]struct{}
	timer     *time.Timer // fires when the earliest wait expires; nil if no partition waits
	timerAt   time.Time
}

// held is the Gate's state for one partition. sample holds the partition's offsets in the newest restore point that
// includes it, and is zero if there is no such restore point in this leader epoch.
type held struct {
	sample
	epoch kafka.LeaderEpoch
	// trueAt is when the log's offsets were last known to match sample. since is when the wait for the next restore point
	// began.
	trueAt, since time.Time
	hurried       bool
}

// NewGate returns a Gate that allows everything until a Service turns the backup on.
func NewGate(current func() *image.Image, layers func(*image.Image) settings.BrokerLayers) *Gate {
	return &Gate{
		image: current, layers: layers, held: map[kafka.TopicIDPartition]held{},
		compacted: map[kafka.TopicIDPartition]int64{}, waiting: map[kafka.TopicPartition]struct{}{},
	}
}

// MayUpload implements upload.RestorePoints.
func (g *Gate) MayUpload(id kafka.TopicIDPartition, end int64) int64 {
	return g.allow(id, end, func(s sample) int64 { return s.Stable })
}

// MayRemove implements tiering.RestorePoints.
func (g *Gate) MayRemove(id kafka.TopicIDPartition, start int64) int64 {
	return g.allow(id, start, func(s sample) int64 { return s.Start })
}

func (g *Gate) allow(id kafka.TopicIDPartition, wanted int64, limit func(sample) int64) int64 {
	if !g.on.Load() {
		return wanted
	}
	img := g.image()
	topic, _ := img.TopicInfoByID(id.ID)
	partition, found := img.PartitionByID(id)
	if _, covered := kindOf(topic, g.layers(img)); !found || !covered {
		return wanted
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.on.Load() {
		return wanted
	}
	h, known := g.held[id]
	if !known || h.epoch != partition.Epoch {
		h = held{epoch: partition.Epoch, since: time.Now()}
		g.held[id] = h
	}
	until := h.since.Add(maxPointWait)
	if h.hurried || topic.Name == settings.RegistryTopic {
		until = h.since.Add(shortPointWait)
	}
	if wanted <= limit(h.sample) || !time.Now().Before(until) {
		return wanted
	}
	g.waiting[kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}] = struct{}{}
	if g.timer == nil || until.Before(g.timerAt) {
		g.stopTimer()
		g.timer, g.timerAt = time.AfterFunc(time.Until(until), g.release), until
	}
	return limit(h.sample)
}

// stopTimer cancels the timer. The caller must hold mu.
func (g *Gate) stopTimer() {
	if g.timer != nil {
		g.timer.Stop()
		g.timer = nil
	}
}

// stop disables further wake-ups. The gate keeps enforcing its limits, because segment uploads shut down after the
// backup.
func (g *Gate) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wake = func(kafka.TopicPartition) {}
	g.stopTimer()
}

// release wakes all waiting partitions, which then check the gate again.
func (g *Gate) release() {
	g.mu.Lock()
	waiting, wake := g.waiting, g.wake
	g.waiting = map[kafka.TopicPartition]struct{}{}
	g.stopTimer()
	g.mu.Unlock()
	for tp := range waiting {
		wake(tp)
	}
}

// MayCompact returns the offset, at most end, up to which a local log may be compacted. Compacting beyond the high
// watermark sampled by a running round could drop a value whose replacement is not in the restore point. The caller
// must read end from the log before the call.
func (g *Gate) MayCompact(id kafka.TopicIDPartition, end int64) int64 {
	if !g.on.Load() {
		return end
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if sampled, found := g.sampled[id]; found && !breakage.BackupCompactionDoesNotWait {
		end = min(end, sampled)
	}
	g.compacted[id] = max(g.compacted[id], end)
	return end
}

// Compacted implements upload.RestorePoints.
func (g *Gate) Compacted(id kafka.TopicIDPartition, cleaned int64) int64 {
	if !g.on.Load() {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.compacted[id], cleaned)
}

// Protected returns the partition's end offset in the newest restore point, and the time when the log was last known to
// end there. found is false if no restore point includes the partition in the given leader epoch, or the backup is
// damaged.
func (g *Gate) Protected(id kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (end int64, at time.Time, found bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.held[id]
	return h.End, h.trueAt, h.epoch == epoch && !h.trueAt.IsZero()
}

// set enables or disables the gate.
func (g *Gate) set(on bool) {
	g.mu.Lock()
	changed := g.on.Load() != on
	if changed {
		clear(g.held)
		clear(g.compacted)
		g.on.Store(on)
	}
	g.mu.Unlock()
	if changed {
		g.release()
	}
}

// sample records the high watermarks that the running round has sampled. nil clears them.
func (g *Gate) sample(ends map[kafka.TopicIDPartition]int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sampled = ends
}

// advance records the logs' sampled offsets in the newest restore point, which were current at trueAt, and wakes the
// waiting partitions.
func (g *Gate) advance(logs []*ledLog, trueAt time.Time) {
	now := time.Now()
	g.mu.Lock()
	for _, l := range logs {
		g.held[l.Partition] = held{sample: l.sample, epoch: l.Epoch, trueAt: trueAt, since: now}
	}
	g.mu.Unlock()
	g.release()
}

// giveWay lets a log pass the gate without waiting for a restore point. It is called when the backup skips the log
// until its segments are uploaded.
func (g *Gate) giveWay(l *ledLog) {
	g.mu.Lock()
	h := g.held[l.Partition]
	if h.epoch != l.Epoch {
		h = held{epoch: l.Epoch}
	}
	h.since = time.Time{}
	g.held[l.Partition] = h
	g.mu.Unlock()
	g.release()
}

// Hurry shortens a partition's wait for the next restore point to shortPointWait. The caller must wake the partition's
// upload task.
func (g *Gate) Hurry(id kafka.TopicIDPartition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if h, known := g.held[id]; known {
		h.hurried = true
		g.held[id] = h
	}
}

// unprotect makes Protected return false for every partition until the next restore point includes it.
func (g *Gate) unprotect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, h := range g.held {
		h.trueAt = time.Time{}
		g.held[id] = h
	}
}

// forget removes the partitions of a deleted topic.
func (g *Gate) forget(topic *image.Topic) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range int32(len(topic.Partitions)) {
		delete(g.held, kafka.TopicIDPartition{ID: topic.ID, Partition: i})
		delete(g.compacted, kafka.TopicIDPartition{ID: topic.ID, Partition: i})
	}
}
