package storage

import (
	"errors"
	"maps"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

// A sealed segment becomes active again and is refilled to its former size. The broker is killed after the checkpoint
// has passed the segment's former end, and before its new state is saved.
func TestTruncationLeavesNoSealedStateForTheActiveSegment(t *testing.T) {
	for name, test := range map[string]struct {
		end         int64
		interrupted bool
	}{"in part": {3, false}, "whole": {0, false}, "in part, killed": {3, true}, "whole, killed": {0, true}} {
		t.Run(name, func(t *testing.T) {
			mem, store := vfs.NewMem(), newMemoryStore()
			_, l := (&disk{fs: mem, store: store}).open(t, Config{})
			check := func(errs ...error) {
				t.Helper()
				if err := errors.Join(errs...); err != nil {
					t.Fatal(err)
				}
			}
			fill := func(timestamp int64) {
				l.Follow(1)
				for offset := l.EndOffset(); offset < 6; offset += 3 {
					_, err := l.appendFetched(1, sent(batchOf(3, timestamp), offset, 0))
					check(err)
				}
			}
			kill := func() {
				store.mu.Lock()
				values := maps.Clone(store.values)
				store.mu.Unlock()
				mem, store = mem.KillClone(), &memoryStore{durable: maps.Clone(values), values: values}
				_, l = (&disk{fs: mem, store: store}).open(t, Config{})
			}
			fill(1000)
			check(l.Roll(), l.Flush())
			key := l.keys.at(segmentKind, 0)
			sealed, err := store.Get(key)
			check(err, l.TruncateAs(1, test.end))
			if test.interrupted {
				check(store.Set(key, sealed))
				kill()
			}
			fill(2000)
			check(l.Flush())
			flushing := l.flushing
			flushing <- struct{}{}
			defer func() { <-flushing }()
			check(l.Roll(), l.saveCheckpoint())
			kill()
			if state := l.segments[0].state; state.MaxTimestamp < 2000 {
				t.Errorf("the segment has the state of the truncated records: %+v", state)
			}
		})
	}
}
