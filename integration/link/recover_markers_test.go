//go:build integration

package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// missAbortMarker deletes the copy a with an open transaction, which the source then commits. The last upload is newer
// than all checkpoints. It recovers node 1, and resumes the link.
func (w *world) missAbortMarker(knowsDeletion bool, elections int) {
	producer := w.source.begin("t", "a", "y")
	w.awaitCopied("a")
	time.Sleep(2 * time.Minute)
	topic, _ := w.target.Image().TopicInfo("a")
	reject := func(when objectstoretest.Predicate) {
		for _, node := range w.target.nodes {
			node.Bucket.SetRules(objectstoretest.Rule{When: when, Then: objectstoretest.Refuse()})
		}
	}
	if knowsDeletion {
		reject(objectstoretest.Always())
		w.target.DeleteTopic("a")
		time.Sleep(2 * time.Second)
	}
	w.target.Stop()
	reject(objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/meta/ckpt/")))
	time.Sleep(10 * time.Second)
	if !knowsDeletion {
		w.target.live().DeleteTopic("a")
	}
	time.Sleep(2 * time.Minute)
	deleted, _ := w.target.live().Image().Deleted(topic.ID)
	w.Equal("aborted transactions", deleted.Uploads[0].Aborted, 1)
	w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
	time.Sleep(time.Second)
	for range elections {
		w.source.NewEpoch()
	}
	w.source.Write("a", 0, "z")
	w.target.Bucket.SetRules()
	warnings := strings.Join(w.target.recoverFirstNode().Warnings, " ")
	if !knowsDeletion && !strings.Contains(warnings, "--copy-anew") {
		w.Errorf("the recovery does not warn of the marker: %q", warnings)
	}
	time.Sleep(time.Minute)
	if knowsDeletion {
		w.target.Post(view.PathUndoTopic+"/a", `{"accept_loss":true}`)
		time.Sleep(10 * time.Second)
	}
	w.Must(w.resumeLink(link.Change{}))
	time.Sleep(3 * time.Minute)
}

// The source is in an earlier or a later leader epoch than the abort marker.
//
//suite:compat
func TestACopyWithAnAbortMarkerThatNoCheckpointHasIsStopped(t *testing.T) {
	for _, knows := range []bool{false, true} {
		for _, elections := range []int{0, 6} {
			t.Run(fmt.Sprintf("knows=%t,elections=%d", knows, elections), func(t *testing.T) {
				withThreeNodes(t, func(w *world) {
					w.MayEndWith("link_stopped")
					w.missAbortMarker(knows, elections)
					w.Equal("stop", w.status().Topics[0].Stop, image.StopDiverged)
				})
			})
		}
	}
}

// One of the elections brings the source to the leader epoch of the abort marker.
//
//suite:compat
func TestACopyWithAnAbortMarkerStaysStoppedAfterElectionsAtTheSource(t *testing.T) {
	withThreeNodes(t, func(w *world) {
		w.MayEndWith("link_stopped")
		w.missAbortMarker(true, 0)
		w.Equal("state before the elections", w.status().Topics[0].State, "stopped")
		for election := range 4 {
			w.whileAway(func() {
				w.source.NewEpoch()
				w.source.Write("a", 0, "later")
			})
			time.Sleep(3 * time.Minute)
			if state := w.status().Topics[0].State; state != "stopped" {
				w.Fatalf("after %d elections the copy is %s with the committed records %q, and the source has %q",
					election+1, state, w.target.Read("a", readCommitted), w.source.Read("a", readCommitted))
			}
		}
	})
}

// In the marker's own leader epoch, the comparison with the source does not notice the marker.
func TestCopyAnewRemovesAnAbortMarkerThatTheLinkDoesNotNotice(t *testing.T) {
	withThreeNodes(t, func(w *world) {
		w.missAbortMarker(true, 1)
		w.Must(w.resumeLink(link.Change{CopyAnew: true}, "a"))
		time.Sleep(time.Minute)
		w.Equal("committed records", w.target.Read("a", readCommitted), "0:x 1:y 3:z")
	})
}
