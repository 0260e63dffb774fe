//go:build integration

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// restoreDuringErasure leaves the target with a paused copy that has lost the records "a c" of "b a c", and with an
// unfinished erasure of a. It returns a function that describes the erasure.
func (w *world) restoreDuringErasure(l layout, uploaded bool) (status func() erase.Status) {
	w.Helper()
	w.copyWords("b", keepHistory)
	if uploaded {
		w.Must(w.target.Alter("t", "firn.remote.roll.ms", "1000"))
		w.Eventually("uploads", w.target.uploadedEnd, 1)
	}
	w.Must(w.target.Alter("t", "remote.log.copy.disable", "true"))
	w.source.Write("t", 0, "a c")
	w.awaitCopied("t")
	keys, _, err := keylist.Read(strings.NewReader("a\n"), keylist.Text, nil)
	w.Must(err)
	_, err = w.target.Inspect().Eraser().Start(w.Ctx(), erase.Request{Topic: "t", List: keys})
	w.Must(err)
	id := w.target.Image().ClusterID
	w.target.Stop()
	w.target = w.newCluster("restored", 1, w.target.bucket, l.target...)
	w.target.Restore(id)
	w.Must(w.target.Alter("t", "remote.log.copy.disable", "false"))
	time.Sleep(time.Minute)
	return func() erase.Status { return erase.Describe(w.target.Image(), w.target.Image().Erasures[0]) }
}

var erasureLayout = layout{target: []string{withBucket, "firn.tier.gc.grace.ms=1000", "firn.tier.checkpoint.interval.ms=1000"}}

func TestAnErasureWaitsUntilTheLinkHasCopiedLostRecordsAgain(t *testing.T) {
	for _, uploaded := range []bool{true, false} {
		runWith(t, erasureLayout, func(w *world) {
			status := w.restoreDuringErasure(erasureLayout, uploaded)
			if s := status(); !s.Blocked || !strings.Contains(strings.Join(s.Waiting, "\n"), "`firn link resume old`") {
				t.Errorf("the erasure is %s, and waits for %q", s.Stage, s.Waiting)
			}
			w.Must(w.resumeLink(link.Change{}))
			time.Sleep(time.Minute)
			w.Eventually("the erasure", func() any { return status().Stage }, image.ErasureDone)
			w.awaitWords("0:b 2:c")
		})
	}
}

func TestALinkDoesNotCopyTheLostRecordsOfAFinishedErasure(t *testing.T) {
	runWith(t, erasureLayout, func(w *world) {
		w.MayEndWith("link_stopped")
		status := w.restoreDuringErasure(erasureLayout, true)
		_, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Now: true})
		w.Must(err)
		time.Sleep(time.Minute)
		w.Eventually("the erasure", func() any { return status().Stage }, image.ErasureDone)
		w.Must(w.resumeLink(link.Change{}, "t"))
		w.awaitCopyStop(image.StopDiverged, "would bring back records of erasure")
		w.awaitWords("0:b")
	})
}
