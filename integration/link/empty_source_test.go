//go:build integration

package link

import (
	"testing"
	"time"
)

// The source forgets a leader epoch without records at its next election, so the empty batch that ends a gap must not
// have that epoch. A tiered source still knows the earlier epochs, because it only hides deleted records.
func TestElectionsAtAnEmptySourceDoNotStopAnArchiveWithAGap(t *testing.T) {
	t.Run("on the disk", func(t *testing.T) { electAtAnEmptySource(t, false) })
	t.Run("in the bucket", func(t *testing.T) { electAtAnEmptySource(t, true) })
}

func electAtAnEmptySource(t *testing.T, onlyInBucket bool) {
	tiered := []string{withBucket, "firn.tier.roll.ms=1000"}
	runWith(t, layout{source: tiered, target: tiered}, func(w *world) {
		w.MayEndWith("link_gaps")
		w.source.Create("t", 1, "remote.storage.enable=true")
		w.source.Write("t", 0, "a")
		w.link(keepHistory)
		w.awaitCopied("t")
		w.whileAway(func() {
			w.source.Write("t", 0, "b c")
			w.Eventually("uploads", w.source.uploadedEnd, 3)
			w.Must(w.source.deleteBelow(3))
			w.source.NewEpoch()
		})
		w.awaitCopyEvents("gap 1-3")
		if onlyInBucket {
			w.Must(w.target.Alter("t", "local.retention.ms", "1"))
			w.Eventually("the local log start offset", func() any {
				starts, _ := w.target.Admin().ListLocalLogStartOffsets(w.Ctx(), "t")
				return starts["t"][0].Offset
			}, 3)
		}
		w.source.NewEpoch()
		w.source.Write("t", 0, "d")
		time.Sleep(time.Minute)
		w.Equal("the reason for a stop", w.status().Topics[0].Reason, "")
		w.awaitWords("0:a 3:d")
	})
}
