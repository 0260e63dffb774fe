//go:build integration

package tiering_test

import (
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Of thousands of small segments none is read to find out that none is new enough, and few to find one.
//
// A timestamp after thousands of segments is resolved from the manifest.
func TestATimeAfterAllOfManySegmentsIsAnsweredFromMetadata(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const segments = 4000
		s := usual()
		b := start(t, newDisks(t), s)
		b.settle()
		commitMany(b, segments)
		b.produce(1, 1<<40) // wakes the task, which seals
		b.seal()
		b.sleep(time.Minute)
		if got := counts(b); got[0] >= 128 || got[1] < 60 {
			t.Errorf("the manifest has %v", got)
		}
		gets := func() (count int) {
			b.mu.Lock()
			defer b.mu.Unlock()
			for _, call := range b.calls {
				if call == string(objectstore.OpGet) {
					count++
				}
			}
			return count
		}
		before := gets()
		if _, ok, err := b.tier.OffsetForTimestamp(t.Context(), eventsID, 1<<41); ok || err != nil || gets() != before {
			t.Errorf("a time after everything: %v, %v after %d requests", ok, err, gets()-before)
		}
		entry, ok, err := b.tree().FindTimestamp(t.Context(), 2000*100, 0)
		if err != nil || !ok || entry.BaseOffset != 2000*10 || gets()-before > 1 {
			t.Errorf("a time in the middle: %+v, %v, %v after %d requests", entry, ok, err, gets()-before)
		}
		b.close()
	})
}
