//go:build integration

package link

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
)

// The empty batch that ends the gap must not claim an offset for the leader epoch before the source's election.
func TestAnUndoAtTheSourceDoesNotStopAnArchiveWithAGap(t *testing.T) {
	tiered := []string{withBucket, "firn.tier.roll.ms=1000"}
	runWith(t, layout{source: tiered, target: tiered}, func(w *world) {
		w.source.Create("t", 1, "remote.storage.enable=true")
		w.source.Write("t", 0, "a")
		w.link(keepHistory)
		w.awaitCopied("t")
		w.whileAway(func() {
			w.source.NewEpoch()
			w.source.Write("t", 0, "b c")
			w.Eventually("uploads", w.source.uploadedEnd, 3)
			w.Must(w.source.deleteBelow(3))
		})
		w.awaitCopyEvents("gap 1-3")
		w.source.Post(view.PathUndoRecords+"/t", "{}")
		w.target.NewEpoch()
		w.source.Write("t", 0, "d")
		w.awaitWords("0:a 3:d")
	})
}

func TestAnUndoOfRecordsInACopyRequiresAPause(t *testing.T) {
	runWith(t, layout{target: []string{withBucket, "firn.tier.roll.ms=1000"}}, func(w *world) {
		w.copyWords("a b c")
		w.Eventually("uploads", w.target.uploadedEnd, 3)
		w.Must(w.source.deleteBelow(2))
		w.Eventually("offsets", w.target.offsetRange, "2-3")
		if status, text := w.target.HTTP(http.MethodPost, view.PathUndoRecords+"/t", "{}"); status == http.StatusOK ||
			!strings.Contains(text, "firn link pause old t") {
			t.Fatalf("an undo while the link copies: %d %s", status, text)
		}
		w.pauseLink()
		w.target.Post(view.PathUndoRecords+"/t", "{}")
		w.promote()
		w.target.NewEpoch()
		time.Sleep(time.Minute)
		w.Equal("records after a restart", w.target.Read("t"), "0:a 1:b 2:c")
	})
}

// A follower discards its whole log if it diverges at its leader's log start offset. The end of the hidden records must
// not count as that offset.
func TestAFollowerKeepsHiddenRecordsWhenACopyIsTruncatedToTheirEnd(t *testing.T) {
	const lateRepair = "remote.log.manager.task.interval.ms=3600000" // the task would replicate the follower again
	runWith(t, layout{targetNodes: 3, target: []string{withBucket, lateRepair}}, func(w *world) {
		w.MayEndWith("link_truncated")
		w.copyWords("a b")
		leader, follower := w.target.keepTwoReplicas()
		w.Must(w.source.deleteBelow(2))
		w.Eventually("offsets", w.target.offsetRange, "2-2")
		lose := w.checkpointSource()
		w.source.Write("t", 0, "c d")
		w.awaitLogs("[{0 0}] 4", leader, follower)
		w.whileAway(func() {
			lose()
			w.source.Write("t", 0, "x y z")
		})
		w.awaitLogs("[{0 0} {1 2}] 5", leader, follower)
		w.Eventually("offsets", w.target.offsetRange, "2-5")
		w.Equal("uploads", w.target.uploadedEnd(), 0)

		w.pauseLink()
		leader.Crash(machine.LoseNothing)
		w.Equal("the new leader", w.target.leader("t", 0).Name, follower.Name)
		leader.Start()
		w.target.Post(view.PathUndoRecords+"/t", "{}")
		w.Eventually("offsets", w.target.offsetRange, "0-5")
		w.promote()
		w.Equal("records", follower.Read("t"), "0:a 1:b 2:x 3:y 4:z")
	})
}
