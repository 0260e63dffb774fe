//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// Node 4 stops before the first upload and is unregistered, so the erasure ends without it.
func TestMissedErasureAndFinalDeletionBringNoErasedRecordBack(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{
			"local.retention.ms": "-2", "min.insync.replicas": "1", "firn.undo.ms": "0",
		}))
		e := &erasing{cluster: c}
		e.write(40)
		c.stop(4)
		c.moveReplicas("t", 0, 1)
		c.sleep(20 * time.Second)
		request := kmsg.NewPtrUnregisterBrokerRequest()
		request.BrokerID = 4
		must(t, kerr.ErrorForCode(try(request.RequestWith(c.context(), c.client())).orFail(t).ErrorCode))
		e.id = try(c.inspect(1).Eraser().Start(c.context(), e.request(keylist.Text, erasedKey))).orFail(t).ID
		c.sleep(15 * time.Minute)
		erasure, _ := c.inspect(1).Image().Erasure(e.id)
		expectEqual(t, "stage before", erasure.Stage, image.ErasureDone)
		c.deleteTopic("t")
		c.sleep(20 * time.Minute)
		c.loseTheVoter()
		c.sleep(time.Minute)
		expectEqual(t, "stage after", e.progress().Stage, image.ErasureDone)
		if found := e.copies(); len(found) > 0 {
			t.Errorf("the erasure is done, but the key is in %q", found)
		}
		if c.topicT() != nil {
			e.expectKept("t")
		}
	})
}
