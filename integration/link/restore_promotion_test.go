//go:build integration

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
)

// The source is lost too, so the link cannot copy the lost records again.
func TestAPromotionAfterARestoreReusesNoOffset(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.copyWords("a")
		w.Must(w.target.Alter("t", "firn.remote.roll.ms", "1000"))
		time.Sleep(10 * time.Second)
		w.Must(w.target.Alter("t", "firn.remote.roll.ms", "3600000"))
		w.source.Write("t", 0, "lost")
		w.awaitWords("0:a 1:lost")
		time.Sleep(3 * time.Minute)
		lost := w.target.Image().ClusterID
		w.target.Crash(machine.LoseNothing)

		w.target = w.newCluster("restored", 1, w.target.bucket, withBucket)
		w.target.Restore(lost)
		w.awaitStates("t=paused")
		w.forcePromotion("t")
		w.target.Write("t", 0, "new")
		if got := w.target.Read("t"); strings.Contains(got, " 1:new") {
			t.Errorf("a new record has the offset of a lost one: %s", got)
		}
	})
}
