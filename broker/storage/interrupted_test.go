package storage

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/internal/vfs"
)

// failingOnce makes the next operation of a kind on a path with the suffix fail, once armed is set.
func failingOnce(d *disk, kind vfs.Kind, suffix string, err error) (armed *atomic.Bool) {
	armed = new(atomic.Bool)
	d.fs = vfs.NewFaulty(d.fs, func(op vfs.Op) error {
		if op.Kind == kind && strings.HasSuffix(op.Name, suffix) && armed.Swap(false) {
			return err
		}
		return nil
	})
	return armed
}

func TestInterruptedReplacementKeepsTheLogOfflineUntilItIsRepeated(t *testing.T) {
	d := withoutFirstSegment(t, 0)
	armed := failingOnce(d, vfs.OpRename, testTopic.String(), syscall.ENOSPC)
	m, _ := d.start(t, Config{})
	defer closeManager(t, m)
	armed.Store(true)
	replace := []NewLog{{TopicPartition: testTopic, TopicID: testID, Replaceable: true, Copied: true, LastCopy: true}}
	if m.CreateAll(replace)[0].Err == nil {
		t.Fatal("the rename did not fail")
	}
	if l, err := m.Create(testTopic, testID, Config{}, kafka.UUID{}); err == nil {
		t.Errorf("a corrupt log that must not be replaced is online and ends at %d", l.EndOffset())
	}
	if err := m.CreateAll(replace)[0].Err; err != nil || len(m.Lost()) != 1 {
		t.Errorf("the second attempt returns %v and keeps %v", err, m.Lost())
	}
}

func TestInterruptedReplacementSyncsTheRenameBeforeItDeletesTheState(t *testing.T) {
	d := withoutFirstSegment(t, 0)
	mem := d.fs.(*vfs.Mem).KillClone()
	d.fs = mem
	armed := failingOnce(d, vfs.OpSyncDir, "data/log", syscall.ENOSPC)
	var crashes []*disk
	m, _ := d.start(t, Config{}, func(o *ManagerOptions) {
		o.SyncStore = func() error {
			err := d.store.sync()
			crashes = append(crashes, killed(mem.CrashCloneStrict(), d.store))
			return err
		}
	})
	defer closeManager(t, m)
	armed.Store(true)
	replace := []NewLog{{TopicPartition: testTopic, TopicID: testID, Replaceable: true, Copied: true}}
	if first, second := m.CreateAll(replace)[0].Err, m.CreateAll(replace)[0].Err; first == nil || second != nil {
		t.Fatalf("the attempts return %v and %v", first, second)
	}
	for _, left := range crashes {
		again, _ := left.start(t, Config{})
		if l, err := again.Log(testTopic); err == nil && l.EndOffset() > 0 {
			t.Errorf("the corrupt log is online with [%d, %d)", l.LogStartOffset(), l.EndOffset())
		}
		closeManager(t, again)
	}
}

func TestInterruptedTruncationIsRepeatedAfterAFullDisk(t *testing.T) {
	d := newDisk()
	failingOnce(d, vfs.OpCreate, "050.log", syscall.ENOSPC).Store(true)
	m, l := d.open(t, Config{})
	defer closeManager(t, m)
	for i, start := range []int64{100, 50, 50} {
		if err := l.startAnew(start, func() error { return nil }); (err != nil) != (i == 1) {
			t.Errorf("step %d returns %v", i, err)
		}
	}
}

func TestInterruptedTruncationWithLoweredOffsetsTakesTheLogOffline(t *testing.T) {
	d := newDisk()
	var failure error
	m, l := d.open(t, Config{}, func(o *ManagerOptions) {
		o.SyncStore = func() error { return errors.Join(failure, d.store.sync()) }
	})
	defer func() { _ = m.Close() }() // the log is offline
	if err := l.startAnew(100, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	failure = syscall.ENOSPC
	if err := l.startAnew(50, func() error { return nil }); err == nil || l.Err() == nil {
		t.Errorf("the truncation returns %v, and the log's error is %v", err, l.Err())
	}
}

// deleteFailsOnce fails the next deletion of one key.
type deleteFailsOnce struct {
	Store
	key atomic.Pointer[string]
}

func (s *deleteFailsOnce) Delete(key []byte) error {
	if armed := s.key.Load(); armed != nil && *armed == string(key) {
		s.key.Store(nil)
		return syscall.ENOSPC
	}
	return s.Store.Delete(key)
}

// fetchSegments appends [from, to) to a follower in leader epoch 5, as flushed segments of two records.
func fetchSegments(t *testing.T, l *Log, from, to int64, epoch kafka.LeaderEpoch) {
	t.Helper()
	for offset := from; offset < to; offset += 2 {
		if offset > 0 {
			if err := l.Roll(); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := l.AppendFetched(5, sent(batchOf(2, 1000), offset, epoch)); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
}

// If the log stayed online and grew to offset 4, a restart would append the leftover segment that begins there.
func TestInterruptedTruncationWithLeftoverSegmentsTakesTheLogOffline(t *testing.T) {
	for _, failing := range []int64{6, 2} { // a dropped segment, and the one that becomes active again
		d := newDisk()
		store := &deleteFailsOnce{Store: d.store}
		m, l := d.open(t, Config{}, func(o *ManagerOptions) { o.Store = store })
		l.Follow(5)
		fetchSegments(t, l, 0, 2, 1)
		fetchSegments(t, l, 2, 8, 2)
		store.key.Store(new(string(l.keys.at(segmentKind, failing))))
		if err := l.TruncateAs(5, 2); err == nil || l.Err() == nil {
			t.Errorf("segment %d: the truncation returns %v, and the log's error is %v", failing, err, l.Err())
		}
		_ = m.Close() // the log is offline
		m, l = d.open(t, Config{})
		if l.EndOffset() != 2 {
			t.Errorf("segment %d: after a restart, the log ends at %d", failing, l.EndOffset())
		}
		closeManager(t, m)
	}
}

// failReplacement leaves a corrupt log whose replacement has failed. Its high watermark is 6, and the saved one is 2.
func failReplacement(t *testing.T) (*disk, *Manager) {
	t.Helper()
	d := newDisk()
	armed := failingOnce(d, vfs.OpRename, testTopic.String(), syscall.ENOSPC)
	m, l := d.open(t, Config{})
	l.Follow(5)
	fetchSegments(t, l, 0, 6, 1)
	l.SetHighWatermark(2)
	if err := l.saveCheckpoint(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(6)
	_ = l.fail(errors.New("a segment is missing"))
	armed.Store(true)
	if _, err := tryReplacement(m); err == nil {
		t.Fatal("the rename did not fail")
	}
	return d, m
}

func tryReplacement(m *Manager) (*Log, error) {
	created := m.CreateAll([]NewLog{{TopicPartition: testTopic, TopicID: testID, Replaceable: true, Copied: true}})[0]
	return created.Log, created.Err
}

// replaceCorrupt returns the follower's log that replaces a corrupt one.
func replaceCorrupt(t *testing.T, m *Manager) *Log {
	t.Helper()
	l, err := tryReplacement(m)
	if err != nil {
		t.Fatal(err)
	}
	l.Follow(5)
	return l
}

func TestInterruptedReplacementKeepsTheHighWatermarkOfTheCorruptLog(t *testing.T) {
	_, m := failReplacement(t)
	defer closeManager(t, m)
	next := replaceCorrupt(t, m)
	fetchSegments(t, next, 0, 4, 1) // all that an uncleanly elected leader has
	if !m.LacksReplaced(next) {
		t.Error("the new log ends at 4, but counts as a replacement for the committed offsets [0, 6)")
	}
}

// A leftover segment would continue the log once that has grown to the segment's base offset.
func TestInterruptedTruncationKeepsTheLogOfflineUntilItsSegmentsAreRemoved(t *testing.T) {
	d := newDisk()
	armed := failingOnce(d, vfs.OpRemove, "004.log", syscall.EIO)
	m, l := d.open(t, Config{})
	l.Follow(5)
	fetchSegments(t, l, 0, 2, 1)
	fetchSegments(t, l, 2, 6, 2)
	armed.Store(true)
	if err := l.TruncateAs(5, 2); err == nil || l.Err() == nil {
		t.Fatalf("the truncation returns %v, and the log's error is %v", err, l.Err())
	}
	_ = m.Close()
	armed.Store(true)
	m, loaded := d.start(t, Config{})
	if len(loaded.Offline) != 1 {
		t.Errorf("the recovery has left a segment behind, but its result is %+v", loaded)
	}
	_ = m.Close()
	m, l = d.open(t, Config{})
	l.Follow(5)
	if _, err := l.AppendFetched(5, sent(batchOf(2, 1000), 2, 1)); err != nil {
		t.Fatal(err)
	}
	closeManager(t, m)
	m, l = d.open(t, Config{})
	defer closeManager(t, m)
	if l.EndOffset() != 4 {
		t.Errorf("after a restart, the log ends at %d in epoch %d", l.EndOffset(), l.LatestEpoch())
	}
}

// The file of an interrupted replacement stays in a log that opens again after a restart.
func TestInterruptedReplacementIsForgottenAfterAnUncleanElection(t *testing.T) {
	if defect.Expect(t, "the saved high watermark outlives a truncation, so the later corrupt log is kept needlessly",
		`but counts as lacking some`) {
		return
	}
	d, m := failReplacement(t)
	_ = m.Close()
	m, l := d.open(t, Config{})
	defer closeManager(t, m)
	l.Follow(5)
	if err := l.TruncateAs(5, 2); err != nil { // an unclean election
		t.Fatal(err)
	}
	fetchSegments(t, l, 2, 4, 5)
	l.SetHighWatermark(4)
	_ = l.fail(errors.New("a batch is corrupt"))
	next := replaceCorrupt(t, m)
	fetchSegments(t, next, 0, 2, 1)
	fetchSegments(t, next, 2, 4, 5)
	if m.LacksReplaced(next) {
		t.Error("the new log has all records of the corrupt one, but counts as lacking some")
	}
}

// A follower jumps forward. The dropped segments are below the new local start, so the next startup removes them.
func TestInterruptedUnlinkBelowTheLocalStartKeepsTheLogOnline(t *testing.T) {
	d := newDisk()
	armed := failingOnce(d, vfs.OpRemove, "002.log", syscall.EIO)
	m, l := d.open(t, Config{})
	l.Follow(5)
	fetchSegments(t, l, 0, 6, 1)
	armed.Store(true)
	if err := l.startAnew(100, func() error { return nil }); err != nil || l.Err() != nil {
		t.Errorf("the log is offline: %v", l.Err())
	}
	_ = m.Close()
	m, l = d.open(t, Config{})
	defer closeManager(t, m)
	if l.LocalLogStartOffset() != 100 || l.EndOffset() != 100 {
		t.Errorf("after a restart: [%d, %d)", l.LocalLogStartOffset(), l.EndOffset())
	}
}

// Only an index of a segment that recovery cuts off cannot be unlinked.
func TestInterruptedUnlinkOfAnIndexDoesNotStopARecovery(t *testing.T) {
	d := newDisk()
	logFile := failingOnce(d, vfs.OpRemove, "004.log", syscall.EIO)
	index := failingOnce(d, vfs.OpRemove, "004"+offsetIndexSuffix, syscall.EIO)
	m, l := d.open(t, Config{})
	l.Follow(5)
	fetchSegments(t, l, 0, 6, 1)
	logFile.Store(true) // only prepares a directory with a gap, as a crash does
	_ = l.TruncateAs(5, 2)
	_ = m.Close()
	index.Store(true)
	cuts := 0
	count := func(o *ManagerOptions) { o.Events = &Events{RecoveryCut: func(RecoveryCut) { cuts++ }} }
	m, loaded := d.start(t, Config{}, count)
	if len(loaded.Offline) > 0 {
		t.Errorf("offline although the log file is gone: %v", loaded.Offline[0].Err)
	}
	_ = m.Close()
	m, _ = d.start(t, Config{}, count)
	_ = m.Close()
	if cuts != 1 {
		t.Errorf("%d cuts were reported", cuts)
	}
}

// The log receives a later epoch without a truncation, while its high watermark is still the outdated saved one.
func TestInterruptedReplacementKeepsTheHighWatermarkInALaterEpoch(t *testing.T) {
	d, m := failReplacement(t)
	_ = m.Close()
	m, l := d.open(t, Config{})
	defer closeManager(t, m)
	l.Follow(5)
	fetchSegments(t, l, 6, 8, 5)
	_ = l.fail(errors.New("a batch is corrupt"))
	next := replaceCorrupt(t, m)
	fetchSegments(t, next, 0, 4, 1)
	if !m.LacksReplaced(next) {
		t.Error("the new log ends at 4, but counts as a replacement for the committed offsets [0, 6)")
	}
}
