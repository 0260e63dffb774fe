package storage

import (
	"errors"
	"fmt"
	"maps"
	"testing"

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
