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

// eraseDeleteAndRecover erases a key and deletes topic t for good without the stopped node 4. It then recovers that
// node, and checks that no copy of the key is left.
func (e *erasing) eraseDeleteAndRecover() {
	c, t := e.cluster, e.t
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
}

// Node 4 stops before the first upload and is unregistered, so the erasure ends without it.
func TestMissedErasureAndFinalDeletionBringNoErasedRecordBack(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{
			"local.retention.ms": "-2", "min.insync.replicas": "1", "firn.undo.ms": "0",
		}))
		e := &erasing{cluster: c}
		e.write(40)
		c.stop(4)
		e.eraseDeleteAndRecover()
		if c.topicT() != nil {
			e.expectKept("t")
		}
	})
}

// Node 4 stops before tiered storage is enabled, so only the erasure shows that the topic must stay deleted.
func TestMissedErasureAndFinalDeletionOfAFormerlyLocalTopicAreRepeated(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", map[string]string{
			"remote.storage.enable": "false", "retention.ms": "-1", "min.insync.replicas": "1", "firn.undo.ms": "0",
		})
		e := &erasing{cluster: c}
		e.write(40)
		expectEqual(c.t, "node 4 has a tier state", c.topicT().Partitions[0].Tier != nil, false)
		c.stop(4)
		c.configure(1, "t", "remote.storage.enable=true")
		e.eraseDeleteAndRecover()
		expectEqual(c.t, "the topic exists", c.topicT() != nil, false)
	})
}
