package storage

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/internal/vfs"
)

// killed returns what a process crash leaves: all files, but only the synced part of the state database.
func killed(mem *vfs.Mem, store *memoryStore) *disk {
	store.mu.Lock()
	defer store.mu.Unlock()
	left := newMemoryStore()
	maps.Copy(left.durable, store.durable)
	maps.Copy(left.values, store.durable)
	return &disk{fs: mem.KillClone(), store: left}
}

// withoutFirstSegment returns the disk of a new replica that was killed before its first periodic checkpoint, and has
// lost the segment with the three records from start on.
func withoutFirstSegment(t *testing.T, start int64) *disk {
	t.Helper()
	mem, store := vfs.NewMem(), newMemoryStore()
	m, _ := (&disk{fs: mem, store: store}).start(t, Config{})
	defer closeManager(t, m)
	created := m.CreateAll([]NewLog{{TopicPartition: testTopic, TopicID: testID}})[0]
	l, err := created.Log, created.Err
	if err == nil && start > 0 {
		err = l.startAnew(start, func() error { return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	first := l.active().path(logSuffix)
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	rolled := l.Roll()
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	again := killed(mem, store)
	if err := errors.Join(rolled, again.fs.Remove(first)); err != nil {
		t.Fatal(err)
	}
	return again
}

// If such a replica were elected, its followers would adopt its log start offset and delete their copies.
func TestRecoveryFindsAMissingFirstSegmentBeforeTheFirstCheckpoint(t *testing.T) {
	for _, start := range []int64{0, 100} {
		t.Run(fmt.Sprint("from offset ", start), func(t *testing.T) {
			m, _ := withoutFirstSegment(t, start).start(t, Config{})
			defer closeManager(t, m)
			_, err := m.Log(testTopic)
			if missing, ok := errors.AsType[*MissingError](err); !ok || missing.Start != start || missing.EndOffset != start+3 {
				t.Errorf("opening the log returns %v", err)
			}
		})
	}
}

func TestRecoveryWithoutSavedStateStartsAtTheFirstSegment(t *testing.T) {
	again := withoutFirstSegment(t, 0)
	again.store = newMemoryStore()
	m, l := again.open(t, Config{})
	defer closeManager(t, m)
	if l.LogStartOffset() != 3 || l.EndOffset() != 6 {
		t.Errorf("the log has the offsets [%d, %d)", l.LogStartOffset(), l.EndOffset())
	}
}

func TestRecoveryFinishesATruncationBelowTheLogStartOffset(t *testing.T) {
	mem, store := vfs.NewMem(), newMemoryStore()
	var atSync []*disk
	m, l := (&disk{fs: mem, store: store}).open(t, Config{}, func(o *ManagerOptions) {
		o.SyncStore = func() error {
			before, err := killed(mem, store), store.sync()
			atSync = append(atSync, before, killed(mem, store))
			return err
		}
	})
	defer closeManager(t, m)
	for _, start := range []int64{100, 50} {
		atSync = nil
		if err := l.startAnew(start, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	}
	for i, want := range [][2]int64{{100, 103}, {50, 50}} {
		again, l := atSync[i].open(t, Config{})
		if got := [2]int64{l.LogStartOffset(), l.EndOffset()}; got != want {
			t.Errorf("after crash %d, the log has the offsets %v, want %v", i, got, want)
		}
		closeManager(t, again)
	}
}

func TestRecoveryRemovesTheFileOfAFailedTruncation(t *testing.T) {
	mem, store := vfs.NewMem(), newMemoryStore()
	m, l := (&disk{store: store, fs: vfs.NewFaulty(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.HasSuffix(op.Name, "050.log") {
			return vfs.Afterwards(syscall.EIO)
		}
		return nil
	})}).open(t, Config{})
	for _, start := range []int64{100, 50, 49} {
		if err := l.startAnew(start, func() error { return nil }); (err == nil) != (start == 100) {
			t.Errorf("starting at %d returns %v", start, err)
		}
	}
	_ = m.Close() // the log is offline
	m, l = killed(mem, store).open(t, Config{})
	defer closeManager(t, m)
	if got := l.Segments(); len(got) != 1 || got[0].BaseOffset != 100 {
		t.Errorf("the segments are %+v", got)
	}
}

func TestRecoveryFindsTheDamageAgainAfterAnInterruptedReplacement(t *testing.T) {
	replace := []NewLog{{TopicPartition: testTopic, TopicID: testID, Replaceable: true, Copied: true}}
	d := withoutFirstSegment(t, 0)
	mem := d.fs.(*vfs.Mem)
	var crashes []*disk
	d.fs = vfs.NewFaulty(mem, func(vfs.Op) error {
		crashes = append(crashes, killed(mem, d.store))
		return nil
	})
	m, _ := d.start(t, Config{})
	defer closeManager(t, m)
	if err := m.CreateAll(replace)[0].Err; err != nil {
		t.Fatal(err)
	}
	for i, left := range crashes {
		again, _ := left.start(t, Config{})
		if created := again.CreateAll(replace)[0]; created.Err != nil {
			t.Errorf("after a crash at step %d: %v", i, created.Err)
		} else if end := created.Log.EndOffset(); end != 0 {
			t.Errorf("after a crash at step %d, the corrupt log is online and ends at %d", i, end)
		}
		closeManager(t, again)
	}
}

func TestRecoveryLetsAKilledRestoreBeRepeatedWithOtherOffsets(t *testing.T) {
	d := newDisk()
	for _, remote := range []RemoteRange{{StartOffset: 40, EndOffset: 100}, {EndOffset: 80}} {
		m, _ := d.start(t, Config{})
		created := m.CreateAll([]NewLog{{
			TopicPartition: kafka.TopicPartition{Topic: "not-in-the-metadata"}, TopicID: testID,
			Restored: &RestoredLog{Remote: remote},
		}})[0]
		if created.Err != nil || created.Log.LogStartOffset() != remote.StartOffset {
			t.Errorf("the log of %+v has another start, or the error %v", remote, created.Err)
		}
		d = killed(d.fs.(*vfs.Mem), d.store)
		closeManager(t, m)
	}
}

func TestRecoveryFindsAMissingLastSegmentAboveTheSavedFlushedOffset(t *testing.T) {
	if defect.Expect(t, "a power loss before the segment's first flush leaves the same files and saved state",
		`the loss is not reported`) {
		return
	}
	mem, store := vfs.NewMem(), newMemoryStore()
	m, l := (&disk{fs: mem, store: store}).open(t, Config{})
	defer closeManager(t, m)
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	flushed := l.Flush()
	left := killed(mem, store)
	if err := errors.Join(flushed, left.fs.Remove(l.active().path(logSuffix))); err != nil {
		t.Fatal(err)
	}
	again, result := left.start(t, Config{})
	defer closeManager(t, again)
	if len(result.Offline) == 0 && !result.Truncated {
		t.Error("the loss is not reported")
	}
}

func TestRecoveryScansTheActiveSegmentIfAFileWasAddedAfterIt(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{})
	appendBatch(t, l, batchOf(3, 1000), 0, 1000)
	closeManager(t, m)
	if err := vfs.WriteFileAtomic(d.fs, segmentPath(l.partitionDir().path(), 3, logSuffix), nil); err != nil {
		t.Fatal(err)
	}
	m, l = d.open(t, Config{})
	defer closeManager(t, m)
	if l.LogStartOffset() != 0 || l.EndOffset() != 3 {
		t.Errorf("the log has the offsets [%d, %d)", l.LogStartOffset(), l.EndOffset())
	}
}
