//go:build integration

package compaction

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
)

// twoCopies is a log of which the bucket has a copy, too: sealed segments are uploaded, and the oldest ones leave the
// disk. Each copy is cleaned by itself, and readers go from one to the other.
type twoCopies struct {
	*history
	remote *memLog
	upload *memSegment // on its way: what the local segment was when it began
	work   *workspace
	reader *tableReader
}

// tableReader reads committed records step by step and keeps the newest value of each key.
type tableReader struct {
	position, begun int64
	values          map[string]string
	bucket          bool // it reads from there what is there, although the disk has it
}

func newTwoCopies(t *rapid.T) *twoCopies {
	c := &twoCopies{history: newHistory(t), work: newWorkspace(slotBytes*rapid.Int64Range(3, 40).Draw(t, "slots"), 0.9)}
	c.remote = &memLog{
		steps: -1, settings: c.log.settings, producers: c.log.producers, other: c.log, segments: []memSegment{{}},
	}
	c.log.other = c.remote
	c.begin()
	return c
}

func (c *twoCopies) begin() { c.reader = &tableReader{begun: c.now, values: map[string]string{}} }

func (c *twoCopies) remoteEnd() int64 { return c.remote.segments[len(c.remote.segments)-1].BaseOffset }

// beginUpload opens the local segment that the remote end lies in.
func (c *twoCopies) beginUpload() {
	end := c.remoteEnd()
	if c.upload != nil {
		return
	}
	for _, s := range c.log.segments[:len(c.log.segments)-1] {
		if s.EndOffset <= end || s.EndOffset > c.log.stable {
			continue
		}
		aborted, err := c.log.AbortedTransactions(end, s.EndOffset)
		if err != nil {
			c.t.Fatal(err)
		}
		copied := memSegment{Segment: Segment{BaseOffset: end, EndOffset: s.EndOffset}, aborted: aborted}
		for _, b := range s.batches {
			if record.Batch(b).NextOffset() > end {
				copied.batches, copied.Size = append(copied.batches, b), copied.Size+int64(len(b))
			}
		}
		c.upload = &copied
		return
	}
}

// endUpload makes what was opened part of the remote copy.
func (c *twoCopies) endUpload() {
	if c.upload == nil {
		return
	}
	active := len(c.remote.segments) - 1
	next := memSegment{Segment: Segment{BaseOffset: c.upload.EndOffset, EndOffset: c.upload.EndOffset}}
	c.remote.segments = append(c.remote.segments[:active:active], *c.upload, next)
	c.remote.stable, c.upload = c.upload.EndOffset, nil
}

// dropLocal removes the oldest local segment if the bucket has it.
func (c *twoCopies) dropLocal() {
	if len(c.log.segments) > 1 && c.log.segments[0].EndOffset <= c.remoteEnd() {
		c.log.segments = c.log.segments[1:]
	}
}

// clean makes a pass over one copy.
func (c *twoCopies) clean(log *memLog) {
	if _, err := clean(c.t.Context(), log, c.work, passOptions{Now: c.now}); err != nil {
		c.t.Fatal(err)
	}
}

// step reads a batch, from the disk if it is there; false is the last stable offset.
func (c *twoCopies) step(r *tableReader) bool {
	if r.position >= c.log.stable {
		return false
	}
	from, local := c.remote, r.position >= c.log.segments[0].BaseOffset && (!r.bucket || r.position >= c.remoteEnd())
	if local {
		from = c.log
	}
	for _, s := range from.segments {
		aborted := s.aborted
		if local {
			aborted, _ = c.log.AbortedTransactions(0, c.next)
		}
		for _, data := range s.batches {
			if b := record.Batch(data); b.NextOffset() > r.position {
				c.take(r, b, aborted)
				return true
			}
		}
	}
	if local {
		c.t.Fatalf("nothing is left at %d, and the last stable offset is %d", r.position, c.log.stable)
	}
	r.position = max(c.log.segments[0].BaseOffset, c.remoteEnd())
	return true
}

// take takes in a batch, as who reads committed records.
func (c *twoCopies) take(r *tableReader, b record.Batch, aborted []storage.AbortedTransaction) {
	from := r.position
	r.position = b.NextOffset()
	if b.IsControl() || b.IsTransactional() && slices.ContainsFunc(aborted, func(a storage.AbortedTransaction) bool {
		return a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset() && b.LastOffset() <= a.LastOffset
	}) {
		return
	}
	var records record.Iterator
	if err := records.Reset(b); err != nil {
		c.t.Fatal(err)
	}
	for records.Next() {
		key, value := string(records.Record().Key), records.Record().Value
		switch {
		case records.Offset() < from:
		case value == nil:
			delete(r.values, key)
		default:
			r.values[key] = string(value)
		}
	}
}

// expect compares what a reader knows at the last stable offset with what was written.
func (c *twoCopies) expect(r *tableReader, who string) {
	want := map[string]string{}
	for _, offset := range slices.Sorted(maps.Keys(c.entries)) {
		switch e := c.entries[offset]; {
		case offset >= c.log.stable || c.aborted[offset]:
		case e.tombstone:
			delete(want, e.key)
		default:
			want[e.key] = e.value
		}
	}
	if !maps.Equal(r.values, want) {
		c.t.Fatalf("%s, at %d with the disk from %d and the bucket up to %d, knows %v instead of %v", who, r.position,
			c.log.segments[0].BaseOffset, c.remoteEnd(), r.values, want)
	}
}

// check reads all at once, and a few batches more with the reader that takes its time: less than delete.retention.ms.
func (c *twoCopies) check() {
	all := &tableReader{values: map[string]string{}}
	for c.step(all) {
	}
	c.expect(all, "who reads all at once")
	if c.remoteEnd() >= c.log.stable { // while something is missing there, so may be keys that it has newer values of
		all = &tableReader{values: map[string]string{}, bucket: true}
		for c.step(all) {
		}
		c.expect(all, "who reads the bucket alone")
	}
	if c.now-c.reader.begun >= retentionMs {
		c.begin()
	}
	for range rapid.IntRange(0, 4).Draw(c.t, "batches") {
		if !c.step(c.reader) {
			c.expect(c.reader, "who takes some time")
			c.begin()
		}
	}
}

// act does one of the things that happen to a log, each as likely as the others.
func (c *twoCopies) act() {
	rapid.SampledFrom([]func(){
		func() { c.write(record.NoProducerID) },
		func() { c.write(rapid.Int64Range(1, 3).Draw(c.t, "producer")) },
		func() { c.end(rapid.Int64Range(1, 3).Draw(c.t, "producer")) },
		c.roll,
		c.beginUpload,
		c.endUpload,
		c.dropLocal,
		func() { c.clean(c.log) },
		func() { c.clean(c.remote) },
		func() { c.now += rapid.SampledFrom([]int64{1, retentionMs / 3, retentionMs}).Draw(c.t, "time passes") },
	}).Draw(c.t, "action")()
}

// Whatever was cleaned where and when, and whichever copy a reader is served from in between: a key that was deleted
// stays away, and no other is missing. At rest nothing is left of what was deleted.
func TestReadersThatGoFromCopyToCopyMissNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newTwoCopies(t)
		c.check()
		for range rapid.IntRange(1, 80).Draw(t, "actions") {
			c.act()
			c.check()
		}
		for producer := range int64(3) {
			c.end(producer + 1)
		}
		c.roll()
		for c.endUpload(); c.remoteEnd() < c.next; c.endUpload() {
			c.beginUpload()
		}
		c.settle()
	})
}

// settle has passes only where the cleaner would make them, of logs that nobody writes to.
func (c *twoCopies) settle() {
	for range 6 {
		for due := true; due; {
			due = false
			for _, log := range []*memLog{c.log, c.remote} {
				state, err := log.State()
				if err != nil {
					c.t.Fatal(err)
				}
				if assess(state, c.now).Due(0) {
					due = true
					c.clean(log)
					c.check()
				}
			}
		}
		c.now += retentionMs
	}
	for name, log := range map[string]*memLog{"disk": c.log, "bucket": c.remote} {
		met := map[string]int64{}
		for _, e := range read(c.t, log).entries {
			if before, there := met[e.key]; there || e.tombstone {
				c.t.Fatalf("on the %s %s is left, and %d before it", name, fmt.Sprintf("%+v", e), before)
			}
			met[e.key] = e.offset
		}
	}
}

// restoredLog is a remote copy, of which a restore would make what it was some checkpoints ago.
type restoredLog struct {
	*memLog
	restorable int64
}

func (l *restoredLog) State() (LogState, error) {
	state, err := l.memLog.State()
	state.CleanedElsewhere = min(state.CleanedElsewhere, l.restorable)
	return state, err
}

// addTombstone seals a segment with nothing but a tombstone.
func addTombstone(log *memLog, now int64) {
	active := &log.segments[len(log.segments)-1]
	b := record.NewBuilder(record.PlainProducer())
	b.Append(now, fmt.Append(nil, now), nil)
	batch := b.Build()
	batch.SetBaseOffset(active.BaseOffset)
	active.batches, active.Size, active.EndOffset = [][]byte{batch}, int64(len(batch)), batch.NextOffset()
	active.FirstTimestamp, active.LastTimestamp, log.stable = now, now, active.EndOffset
	log.segments = append(log.segments, memSegment{Segment: Segment{BaseOffset: log.stable, EndOffset: log.stable}})
}

// In a log that is written to all the time each pass meets tombstones that the other copy is not cleaned up to. Were
// they to call for the next pass, both copies would be read over and over, however clean they are.
func TestTombstonesOfABusyLogDoNotCallForPassAfterPass(t *testing.T) {
	const minute, day = int64(60_000), int64(24 * 60 * 60_000)
	local, remote := logOf(record.None, 1000, 1000, 10, 1000), logOf(record.None, 1000, 1000, 10, 1000)
	for _, log := range []*memLog{local, remote} {
		log.settings.DeleteRetentionMs, log.settings.MaxLagMs = day, math.MaxInt64
	}
	local.other, remote.other = remote, local
	bucket := &restoredLog{memLog: remote}
	work, passes := newWorkspace(2000*slotBytes, 0.9), 0
	for now := day; now < 2*day; now += 5 * minute {
		addTombstone(local, now)
		addTombstone(remote, now)
		restorable := remote.cleaned
		for _, log := range []Log{local, bucket} {
			state, err := log.State()
			if err == nil && assess(state, now).Due(0.5) {
				passes++
				_, err = clean(t.Context(), log, work, passOptions{Now: now})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		bucket.restorable = restorable
	}
	if passes > 4 {
		t.Errorf("%d passes in a day over a log that is clean but for a hundredth", passes)
	}
}

// So it is with one copy where tombstones may go at once: each pass leaves those that have come meanwhile.
func TestTombstonesThatMayGoAtOnceDoNotCallForPassAfterPass(t *testing.T) {
	const minute, day = int64(60_000), int64(24 * 60 * 60_000)
	log, work, passes := logOf(record.None, 1000, 1000, 10, 1000), newWorkspace(2000*slotBytes, 0.9), 0
	log.settings.MaxLagMs = math.MaxInt64
	for now := day; now < 2*day; now += 5 * minute {
		addTombstone(log, now)
		state, err := log.State()
		if err == nil && assess(state, now).Due(0.5) {
			passes++
			_, err = clean(t.Context(), log, work, passOptions{Now: now})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if passes > 4 {
		t.Errorf("%d passes in a day over a log that is clean but for a hundredth", passes)
	}
}
