//go:build integration

package tiering_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/manifest"
)

// A bulk read delivers what a consumer gets from the broker, under either isolation level, whatever has become of the
// log in the bucket since: sealed, written anew, cut. It takes no difference whether the broker or the bucket says
// what there is.
func TestBulkReadsDeliverWhatConsumersGet(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		checkInBubble(t, func(t *testing.T) {
			s := usual()
			s.config.Shape, s.config.Grace = manifest.Shape{Head: 3, Leaf: 2, Node: 2}, time.Minute
			b := start(t, newDisks(t), s)
			defer b.close()
			sequences := map[int64]int32{}
			drawTransactions(rt, b, sequences)
			if rapid.Bool().Draw(rt, "checkpoint early") {
				b.checkpoint() // what comes is found by rolling forward
			}
			drawTransactions(rt, b, sequences)
			end := b.tierState().End
			if end != b.log().EndOffset() {
				rt.Fatalf("only [0, %d) of %d is remote: %q", end, b.log().EndOffset(), b.failures())
			}
			compacted := rapid.Bool().Draw(rt, "compact")
			if compacted {
				b.clean(cleanBy(rapid.Int64Range(500, 20_000).Draw(rt, "segment bytes"), time.Hour), nil)
				b.checkpoint() // else what was written anew is not in it, and may be gone
			}
			if rapid.Bool().Draw(rt, "cut") {
				must(t, b.tier.AdvanceStart(t.Context(), eventsID, rapid.Int64Range(0, end).Draw(rt, "log start")))
				must(t, b.log().MoveLogStart(b.tierState().Start))
				b.checkpoint()
			}
			if len(keysIn(b, "/meta/")) == 0 {
				b.checkpoint()
			}
			b.sleep(2 * time.Minute)                        // what is garbage has gone
			if compacted || rapid.Bool().Draw(rt, "drop") { // the local log is not compacted yet
				b.dropLocal()
			}
			start := b.tierState().Start
			for _, snapshot := range []*bulk.Snapshot{b.pinned(0, end), b.unpinned()} {
				if p := snapshot.Partitions[0]; p.Start != start || p.End != end || len(snapshot.Damaged) > 0 {
					rt.Fatalf("[%d, %d) instead of [%d, %d), %v", p.Start, p.End, start, end, snapshot.Damaged)
				}
				compareBulk(rt, b, snapshot)
			}
		})
	})
}
