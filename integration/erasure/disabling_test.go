//go:build integration

package erasure

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func (e *erasing) disableTieredStorage() {
	e.Configure(4, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "firn.undo.ms=0")
}

func (e *erasing) awaitNoRemoteSegments() {
	e.Helper()
	e.Within(10*time.Minute, "the remote segments are gone", func() bool { return e.TierOfT().Segments == 0 })
}

// Erasure and disabling tiered storage: the leader downloads the remaining records, and the followers copy them.
func TestDisablingTieredStorageFinishesAfterAnErasure(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		aborting := e.Client(kgo.TransactionalID("aborting"))
		e.Must(aborting.BeginTransaction())
		e.Produce(aborting, testbed.Numbered("t", 0, 1000, 5, 100)...)
		e.write(200)
		e.Must(aborting.EndTransaction(e.Ctx(), kgo.TryAbort))
		e.write(200)
		e.order()
		e.expectErased()
		e.write(20)
		e.disableTieredStorage()
		e.awaitNoRemoteSegments()
		e.expectKept("t")
		for range 3 { // the next leader has the records too
			e.AwaitInSync("t")
			leader := e.LeaderOf("t", 0)
			e.Crash(machine.LoseAllUnsynced, leader)
			e.Sleep(30 * time.Second)
			e.expectKept("t")
			e.Begin(leader)
		}
		e.expectErased()

		e.Configure(4, "t", "remote.storage.enable=true", "local.retention.ms=1")
		e.Within(10*time.Minute, "the records are uploaded again", func() bool {
			return e.OffsetAt("t", 0, testbed.EarliestLocal) > 800
		})
		e.expectKept("t")
	})
}

func TestDisablingTieredStorageSpreadsNoLogThatHasMissedAnErasure(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.Stop(3)
		e.order()
		e.expectBlocked("waiting for broker 3")
		testbed.Must(t, testbed.Unregister(e.Client(), 3))
		e.expectErased()
		e.disableTieredStorage()
		e.Begin(3)
		e.Sleep(5 * time.Minute)
		e.expectKept("t")
		if e.TierOfT().Segments == 0 {
			t.Fatal("the remote segments are gone")
		}
		e.MoveReplicas("t", 0, 1, 2)
		e.Configure(4, "t", "min.insync.replicas=1")
		e.awaitNoRemoteSegments()
		e.expectKept("t")
	})
}
