package link

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The first copy has a hole at the gap until its log start offset has followed. The archive must not step over it.
func TestAGapEarlierInAChainCommitsNoAbortedRecordInAnArchive(t *testing.T) {
	run(t, func(w *world) {
		w.copyWords("a")
		archive := w.chain(keepHistory)
		producer := w.source.begin("one", "t", "aborted")
		archive.awaitWords("0:a 1:aborted")
		w.whileAway(func() {
			w.Must(producer.EndTransaction(w.Ctx(), kgo.TryAbort), producer.BeginTransaction(),
				w.Send(producer, "t", 0, "committed"), producer.EndTransaction(w.Ctx(), kgo.TryCommit))
			time.Sleep(time.Second)
			w.Must(w.source.deleteBelow(3))
		})
		w.awaitWords("3:committed", readCommitted)
		if got := archive.target.Read("t", readCommitted); strings.Contains(got, "aborted") {
			t.Errorf("the committed records of the archive are %s, and its events %v", got, archive.status().Events)
		}
	})
}

func TestAGapInATopicThatWasCreatedDuringAnOutageIsReported(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.link(keepHistory)
		w.whileAway(func() {
			w.source.Create("t", 1)
			w.source.Write("t", 0, "a b c")
			time.Sleep(5 * time.Minute)
			w.Must(w.source.deleteBelow(2))
		})
		w.awaitWords("2:c")
		w.awaitCopyEvents("gap 0-2")
	})
}
