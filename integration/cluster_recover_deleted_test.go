//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/objectstore"
)

// failBucketOf makes all requests of one node to the bucket fail. The controller still writes checkpoints.
func (c *cluster) failBucketOf(id int, fault objectstore.Fault) {
	c.members[id].bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: fault})
}

// recreateT deletes topic t, and gives its name to a tiered topic on node 1.
func (c *cluster) recreateT() {
	c.deleteTopic("t")
	c.createOn([]int{1}, "t", tiered(nil))
	c.batches("t", 0, 5000, 20)
}

// undoAsOld waits for the last uploads of the deleted topic t, and brings it back as topic old.
func (c *cluster) undoAsOld() {
	c.t.Helper()
	c.sleep(2 * time.Minute)
	c.undoTopic("t", `{"as":"old"}`)
	c.sleep(30 * time.Second)
}

// The bucket has 20 records, and 40 are hidden. Node 4 knows that, and so does the checkpoint.
func TestMissedRecreationKeepsLocalRecordsHidden(t *testing.T) {
	for _, recovery := range []bool{false, true} {
		t.Run(fmt.Sprint("recovery=", recovery), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.createOn([]int{4}, "t", tiered(nil))
				c.batches("t", 0, 0, 20)
				c.sleep(10 * time.Second)
				c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				c.batches("t", 0, 20, 40)
				must(t, c.deleteBelow(40))
				c.sleep(5 * time.Second)
				c.stop(4)
				if c.recreateT(); recovery {
					c.loseTheVoter()
				} else {
					c.begin(4)
				}
				c.undoAsOld()
				expectEqual(t, "log end offset", c.offsetAt("old", 0, latest), 60)
				expectEqual(t, "log start offset", c.offsetAt("old", 0, earliest), 40)
			})
		})
	}
}

func TestMissedRecreationIgnoresTheAbandonedUploadOfAnEarlierLeader(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{2, 4}, "t", tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.failBucketOf(2, objectstore.LoseAnswer())
		c.batches("t", 0, 1000, 20)
		c.sleep(10 * time.Second)
		c.stop(2)
		c.wipe(2)
		c.configure(1, "t", "remote.log.copy.disable=true") // stands for the hour until the next segment is rolled
		c.begin(4)
		c.sleep(30 * time.Second)
		sent = append(sent, c.batches("t", 0, 20, 100)...)
		expectSame(t, c.read("t", 0, 0), sent)
		c.stop(4)
		c.recreateT()
		c.loseTheVoter(2)
		c.undoAsOld()
		expectSame(t, c.read("old", 0, 0), sent)
	})
}

// An unclean election discards the offsets [20, 80) of node 4. The bucket ends inside or after a batch of that log.
func TestMissedRecreationDoesNotUploadADivergentLog(t *testing.T) {
	for _, count := range []int{10, 20} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.begin(2)
				c.createOn([]int{4, 2}, "t", tiered(map[string]string{
					"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
				}))
				sent := c.batches("t", 0, 0, 20)
				c.sleep(10 * time.Second)
				c.stop(2)
				c.failBucketOf(4, objectstore.Refuse())
				c.batches("t", 0, 1000, 60)
				c.stop(4)
				c.begin(2)
				c.sleep(time.Minute)
				sent = append(sent, c.batches("t", 0, 20, count)...)
				c.sleep(20 * time.Second)
				c.stop(2)
				c.wipe(2)
				c.recreateT()
				c.loseTheVoter(2)
				c.undoAsOld()
				expectSame(t, c.read("old", 0, 0), sent)
			})
		})
	}
}

func TestMissedRecreationAwaitsNoLastUploadOfALostBroker(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{2}, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.stop(4, 2)
		c.wipe(2)
		c.recreateT()
		c.loseTheVoter(2)
		c.undoAsOld()
		expectSame(t, c.read("old", 0, 0), sent)
	})
}

// Node 4 knows of the deletion. The checkpoint has the last upload of partition 0, and partition 1 waits for node 4.
func TestMissedLastUploadIsKeptWhileAnotherIsPending(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(nil))
		must(t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(t).Error())
		c.moveReplicas("t", 1, 4)
		c.awaitReplicas("t", 1, 4)
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.breakBucket(new(objectstore.Refuse()))
		sent = append(sent, c.batches("t", 0, 20, 40)...)
		other, id := c.batches("t", 1, 0, 20), c.topicT().ID
		c.deleteTopic("t")
		c.sleep(2 * time.Second)
		c.stop(4)
		c.breakBucket(nil)
		c.sleep(2 * time.Minute)
		deleted, _ := c.inspect(1).Image().Deleted(id)
		expectEqual(t, "last upload of partition 0 is done", deleted.Uploads[0].Done, true)
		c.createOn([]int{1}, "later", tiered(nil))
		later := c.batches("later", 0, 0, 20)
		c.loseTheVoter()
		expectSame(t, c.read("later", 0, 0), later) // so the checkpoint is newer than the last upload
		c.sleep(time.Minute)
		c.undoTopic("t", `{"accept_loss":true}`)
		c.sleep(30 * time.Second)
		expectSame(t, c.read("t", 1, 0), other)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

func TestMissedUndoUnderAnotherNameIsKept(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(nil))
		c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		id := c.topicT().ID
		c.stop(4)
		c.deleteTopic("t")
		c.sleep(5 * time.Second)
		status, body := c.send(1, http.MethodPost, view.PathUndoTopic+"/t", `{"as":"old"}`)
		expectEqual(t, body, status, http.StatusOK)
		c.sleep(20 * time.Second)
		c.loseTheVoter()
		topic, _ := c.inspect(4).Image().TopicInfoByID(id)
		expectEqual(t, "topic name", topic.Name, "old")
	})
}

// Node 4 stops before the first upload.
func TestMissedFirstUploadAndFinalDeletionAreRepeated(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"firn.undo.ms": "0"}))
		c.sleep(10 * time.Second)
		c.breakBucket(new(objectstore.Refuse()))
		c.batches("t", 0, 0, 20)
		c.stop(4)
		c.breakBucket(nil)
		c.sleep(time.Minute)
		c.deleteTopic("t")
		c.sleep(20 * time.Minute)
		c.loseTheVoter()
		if c.topicT() != nil {
			t.Errorf("the deleted topic is back with %d records", len(c.read("t", 0, 0)))
		}
	})
}
