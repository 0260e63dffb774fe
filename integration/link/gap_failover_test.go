//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/testing/defect"
)

func TestGapIsTheSameOnAFormerLeaderThatReturnsLate(t *testing.T) { failOverBeforeAGap(t, "1") }

func TestGapIsTheSameOnAFormerLeaderThatIsNeededToCommit(t *testing.T) {
	if defect.Expect(t, "an eligible replica keeps records that its new leader has skipped (docs/internals/links.md)",
		`records: got 0:a 1:b 2:c 3:d 4:e, want 0:a 1:b 4:e`) {
		return
	}
	failOverBeforeAGap(t, "2")
}

// failOverBeforeAGap lets only the leader copy "c d", which the source deletes before the next leader reaches it.
func failOverBeforeAGap(t *testing.T, minISR string) {
	runWith(t, layout{targetNodes: 3, target: []string{withBucket, "replica.lag.time.max.ms=60000"}}, func(w *world) {
		w.MayEndWith("link_gaps")
		w.copyWords("a b", keepHistory)
		w.Must(w.target.Alter("t", "min.insync.replicas", minISR))
		former, successor := w.target.keepTwoReplicas()
		time.Sleep(5 * time.Second) // the follower learns the high watermark
		w.Network.Partition(former.Name, successor.Name)
		w.source.Write("t", 0, "c d")
		w.awaitLogs("[{0 0}] 4", former)
		w.whileAway(func() {
			former.Crash(machine.LoseNothing)
			w.source.Write("t", 0, "e")
			w.Must(w.source.deleteBelow(4))
			w.Equal("the new leader", w.target.leader("t", 0).Name, successor.Name)
		})
		w.awaitCopyEvents("gap 2-4")
		w.Network.Heal(former.Name, successor.Name)
		former.Start()
		w.awaitWords("0:a 1:b 4:e")
		time.Sleep(30 * time.Second) // the former leader joins the ISR

		successor.Crash(machine.LoseNothing)
		w.Equal("the last leader", w.target.leader("t", 0).Name, former.Name)
		successor.Start()
		w.Equal("records", former.Read("t"), "0:a 1:b 4:e")
	})
}
