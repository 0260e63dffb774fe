//go:build integration

package erasure

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
)

// Node 1 needs many minutes for an object with the key. Its upload must end when it can no longer be committed.
//
//suite:compat
func TestASlowUploadBringsNoErasedRecordBack(t *testing.T) {
	for name, overtake := range map[string]func(e *erasing){
		"cut off and unregistered": func(e *erasing) {
			e.Cut(1)
			e.MoveReplicas("t", 0, 2, 3)
			e.Sleep(20 * time.Second)
			e.Must(testbed.Unregister(e.Client(), 1))
		},
		"records deleted": func(e *erasing) {
			end := e.EndOf("t", 0)
			e.Must(e.DeleteBelow(end))
			// Until the next restore point they are only hidden, and the erasure would rewrite them over the slow link.
			e.Within(10*time.Second, "the records are removed", func() bool { return e.TierOfT().Start == end })
		},
	} {
		t.Run(name, func(t *testing.T) {
			whileErasing(t, map[string]string{"firn.remote.pack": "false", "firn.undo.ms": "0"}, func(e *erasing) {
				e.SlowUploads(1, 100)
				e.write(200)
				e.Sleep(time.Minute) // several reservations
				overtake(e)
				e.order()
				e.awaitStage(image.ErasureDone)
				for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); e.Sleep(5 * time.Second) {
					for key, data := range e.Bucket.AllVersions() {
						if testbed.HasErasedKey(data) {
							t.Fatalf("the erasure is done, but the key is in %s", key)
						}
					}
				}
			}, "firn.tier.upload.deadline.ms=3000", "firn.tier.reservation.ms=10000")
		})
	}
}
