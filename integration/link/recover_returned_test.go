//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cluster/link"
)

func TestCopyAnewReplacesAReturningCopyWithAnAbortMarker(t *testing.T) {
	withThreeNodes(t, func(w *world) {
		producer := w.source.begin("t", "a", "y")
		w.awaitCopied("a")
		w.target.Stop()
		time.Sleep(10 * time.Second)
		w.target.live().DeleteTopic("a")
		time.Sleep(2 * time.Minute)
		w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.target.recoverFirstNode()
		w.undoMissedDeletion()
		w.Must(w.resumeLink(link.Change{}))
		w.awaitStates("a=stopped b=following")
		w.Must(w.resumeLink(link.Change{CopyAnew: true}, "a"))
		time.Sleep(time.Minute)
		w.Equal("state after --copy-anew", w.status().Topics[0].State, "following")
		w.Equal("committed records", w.target.Read("a", readCommitted), "0:x 1:y")
	})
}

func TestAReturningCopyIsResumedByItsName(t *testing.T) {
	withThreeNodes(t, func(w *world) {
		w.target.Stop()
		time.Sleep(10 * time.Second)
		w.target.live().DeleteTopic("a")
		time.Sleep(2 * time.Minute)
		w.target.recoverFirstNode()
		w.undoMissedDeletion()
		w.awaitStates("a=paused b=paused")
		w.Must(w.resumeLink(link.Change{}, "b"), w.resumeLink(link.Change{}, "a"))
		w.awaitStates("a=following b=following")
	})
}
