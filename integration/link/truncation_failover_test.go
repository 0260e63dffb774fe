//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/testing/defect"
)

// failOverAfterTruncation lets a leader replace "c d", which its source has lost, with "x y z". It then elects a follower
// that has not fetched since. The source stays unreachable until body calls heal.
func failOverAfterTruncation(t *testing.T, body func(w *world, former, successor *testbed.Host, heal func())) {
	runWith(t, layout{targetNodes: 3, target: []string{"replica.lag.time.max.ms=60000"}}, func(w *world) {
		w.MayEndWith("link_truncated")
		w.copyWords("a b")
		former, successor := w.target.keepTwoReplicas()
		lose := w.checkpointSource()
		w.source.Write("t", 0, "c d")
		w.awaitCopied("t")
		time.Sleep(5 * time.Second) // the follower learns the high watermark
		w.whileAway(func() {
			lose()
			w.source.Write("t", 0, "x y z")
			w.Network.Partition(former.Name, successor.Name)
		})
		w.awaitLogs("[{0 0} {1 2}] 5", former)

		heal := w.cut()
		former.Crash(machine.LoseNothing)
		w.Equal("the new leader", w.target.leader("t", 0).Name, successor.Name)
		w.Network.Heal(former.Name, successor.Name)
		former.Start()
		body(w, former, successor, heal)
	})
}

func TestANewLeaderRepeatsATruncationThatItHasMissed(t *testing.T) {
	failOverAfterTruncation(t, func(w *world, former, successor *testbed.Host, heal func()) {
		w.awaitLogs("[{0 0}] 4", former, successor)
		heal()
		w.awaitCopied("t")
		w.awaitCopyEvents("truncated 2-4")
		w.awaitLogs("[{0 0} {1 2}] 5", former, successor)
		w.Equal("records", successor.Read("t"), "0:a 1:b 2:x 3:y 4:z")
	})
}

func TestTruncatedRecordsDoNotReturnAfterAFailover(t *testing.T) {
	if defect.Expect(t, "a new leader learns of a truncation only from the source (docs/internals/links.md)",
		`records: got 0:a 1:b 2:c 3:d, want 0:a 1:b$`) {
		return
	}
	failOverAfterTruncation(t, func(w *world, _, successor *testbed.Host, heal func()) {
		w.Equal("records", successor.Read("t"), "0:a 1:b")
		heal()
		w.awaitCopied("t")
	})
}
