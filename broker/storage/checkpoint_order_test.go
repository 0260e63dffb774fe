package storage

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/vfs"
)

// stallingStore delays the next Set after stall is set, until resume is closed.
type stallingStore struct {
	*memoryStore
	stall  atomic.Bool
	resume chan struct{}
}

func (s *stallingStore) Set(key, value []byte) error {
	if s.stall.Swap(false) {
		<-s.resume
	}
	return s.memoryStore.Set(key, value)
}

// fillFollower appends and flushes offsets 0 to 5, two in each segment.
func fillFollower(t *testing.T, l *Log) {
	t.Helper()
	l.Follow(0)
	for offset := int64(0); offset < 6; offset += 2 {
		if _, err := l.AppendFetched(0, sent(batchOf(2, 1000+offset*1000), offset, 0)); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(6)
}

func TestASlowPeriodicCheckpointDoesNotOverwriteANewerOne(t *testing.T) {
	for name, c := range map[string]struct {
		change func(m *Manager, l *Log) error
		want   savedState
	}{
		"deleted records": {
			func(_ *Manager, l *Log) error { return l.MoveLogStart(3) },
			savedState{LogStartOffset: 3, FlushedOffset: 6, HighWatermark: 6},
		},
		"deleted segments": {
			func(_ *Manager, l *Log) error { _, err := l.MoveLocalStart(4, "retention"); return err },
			savedState{LocalStart: 4, FlushedOffset: 6, HighWatermark: 6},
		},
		"truncation": {
			func(_ *Manager, l *Log) error { return l.TruncateAs(0, 2) },
			savedState{FlushedOffset: 2, HighWatermark: 2},
		},
		"deleted log": {func(m *Manager, _ *Log) error { return m.Delete(testTopic) }, savedState{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &disk{store: newMemoryStore(), fs: vfs.NewMem()}
				m, l := d.open(t, Config{SegmentMs: 1000})
				defer closeManager(t, m)
				fillFollower(t, l)
				store := &stallingStore{memoryStore: d.store, resume: make(chan struct{})}
				store.stall.Store(true)
				m.env.store = store
				var running sync.WaitGroup
				for _, step := range []func() error{m.checkpoint, func() error { return c.change(m, l) }} {
					running.Go(func() {
						if err := step(); err != nil {
							t.Error(err)
						}
					})
					synctest.Wait()
				}
				close(store.resume)
				running.Wait()
				if saved, err := l.loadSavedState(); err != nil || saved != c.want {
					t.Errorf("the checkpoint is %+v, want %+v: %v", saved, c.want, err)
				}
			})
		})
	}
}

func TestAFailedCheckpointIsWrittenByTheNextAttempt(t *testing.T) {
	d := &disk{store: newMemoryStore(), fs: vfs.NewMem()}
	m, l := d.open(t, Config{})
	defer closeManager(t, m)
	fillFollower(t, l)
	d.store.failing = true
	if l.saveCheckpoint() == nil {
		t.Error("the failure is not reported")
	}
	d.store.failing = false
	if err := l.saveCheckpoint(); err != nil {
		t.Fatal(err)
	}
	if saved, err := l.loadSavedState(); err != nil || saved.FlushedOffset != 6 {
		t.Errorf("the checkpoint is %+v: %v", saved, err)
	}
}
