//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestACopyContinuesWhenTheSourceUndoesTheDeletionOfItsTopic(t *testing.T) {
	runWith(t, layout{source: []string{withBucket}}, func(w *world) {
		w.copyWords("a")
		w.source.begin("one", "t", "aborted")
		w.awaitCopied("t")
		w.source.DeleteTopic("t")
		w.awaitCopyStop(image.StopGone, "")
		w.source.Post(view.PathUndoTopic+"/t", "{}")
		w.source.Write("t", 0, "b")
		w.awaitCopied("t")
		w.awaitWords("0:a 3:b", readCommitted)
	})
}

// The deletion has put an abort marker where the source has its commit marker.
func TestACopyThatWasDeletedWithAnOpenTransactionStaysStoppedAfterAnUndo(t *testing.T) {
	runWith(t, layout{target: []string{withBucket}}, func(w *world) {
		w.copyWords("a")
		producer := w.source.begin("one", "t", "b")
		w.awaitCopied("t")
		w.target.DeleteTopic("t")
		time.Sleep(10 * time.Second)
		w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.source.Write("t", 0, "c")
		w.target.Post(view.PathUndoTopic+"/t", "{}")
		w.awaitCopyStop(image.StopDiverged, "")
		w.Rejected(w.resumeLink(link.Change{}, "t"), kafka.PolicyViolation, "--copy-anew")
		w.Must(w.resumeLink(link.Change{CopyAnew: true}, "t"))
		w.awaitCopied("t")
	})
}
