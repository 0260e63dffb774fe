package link

import (
	"testing"

	"github.com/firnlog/firn/cluster/link"
)

func TestAShareGroupGetsTheRecordsThatReplaceTruncatedOnes(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders()
		w.source.setShareStart("workers", 5)
		lose := w.checkpointSource()
		w.source.Write("orders", 0, "g h")
		w.Equal("records", w.target.takeShared("workers"), "5:f 6:g 7:h")
		w.whileAway(func() {
			lose()
			w.source.Write("orders", 0, "x y z")
		})
		w.awaitCopied("orders")
		w.Equal("records after the truncation", w.target.takeShared("workers"), "6:x 7:y 8:z")
	})
}

func TestAShareGroupGetsTheRecordsThatReplaceDiscardedOnes(t *testing.T) {
	run(t, func(w *world) {
		w.linkSixOrders()
		w.source.setShareStart("workers", 5)
		w.promote()
		w.target.Write("orders", 0, "g h")
		w.Equal("records", w.target.takeShared("workers"), "5:f 6:g 7:h")
		w.source.Write("orders", 0, "x y z")
		w.Must(w.resumeLink(link.Change{Discard: true}))
		w.awaitCopied("orders")
		w.Equal("records after the truncation", w.target.takeShared("workers"), "6:x 7:y 8:z")
	})
}
