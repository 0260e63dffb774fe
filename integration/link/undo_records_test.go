//go:build integration

package link

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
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
