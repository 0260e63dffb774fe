//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/image"
)

// overlapUploadedRecords uploads two records of a copy. Once they have left its disk,
// the source loses some of them, writes the batch x y z in their place, and deletes the records below offset 2.
func (w *world) overlapUploadedRecords(keep bool, kept, lost string) {
	w.copyWords(kept, func(l *image.Link) { l.Keep = keep })
	w.Must(w.target.Alter("t", "firn.remote.roll.ms", "1000"), w.target.Alter("t", "local.retention.ms", "1"))
	lose := w.checkpointSource()
	w.source.Write("t", 0, lost)
	w.Eventually("the remote end offset", w.target.uploadedEnd, 2)
	time.Sleep(10 * time.Minute)
	local, err := w.target.Admin().ListLocalLogStartOffsets(w.Ctx(), "t")
	w.Must(err)
	w.Equal("local log start offset", local["t"][0].Offset, 2)
	w.whileAway(func() {
		lose()
		w.source.writeOneBatch("x y z")
		w.Must(w.source.deleteBelow(2))
	})
	time.Sleep(30 * time.Minute)
}

//suite:compat
func TestAnOverlappingFirstBatchStopsACopyWithAnEmptyLocalLog(t *testing.T) {
	for _, test := range []struct {
		name       string
		keep       bool
		kept, lost string
	}{
		{"an archive whose last record is replaced", true, "a", "b"},
		{"an archive whose records are all replaced", true, "", "a b"},
		{"a copy whose last record is replaced", false, "a", "b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			runWith(t, layout{target: []string{withBucket}}, func(w *world) {
				w.MayEndWith("link_stopped")
				w.overlapUploadedRecords(test.keep, test.kept, test.lost)
				status := w.status()
				if topic := status.Topics[0]; topic.Stop != image.StopDiverged {
					w.Errorf("the copy is %s (%s) with the events %v, want it to be stopped", topic.State, topic.Reason,
						status.Events)
				}
				if test.keep {
					w.Equal("records", w.target.Read("t"), "0:a 1:b")
				}
			})
		})
	}
}
