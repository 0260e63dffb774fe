//go:build integration

package recovery

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// failBucketOf makes all requests of one node to the bucket fail. The controller still writes checkpoints.
func failBucketOf(c *testbed.Cluster, id int, fault objectstoretest.Fault) {
	c.Members[id].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: fault})
}

// recreateT deletes topic t, and gives its name to a tiered topic on node 1.
func recreateT(c *testbed.Cluster) {
	c.DeleteTopic("t")
	c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
	c.ProduceBatches("t", 0, 5000, 20)
}

// undoAsOld waits for the last uploads of the deleted topic t, and brings it back as topic old.
func undoAsOld(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(2 * time.Minute)
	c.UndoTopic("t", `{"as":"old"}`)
	c.Sleep(30 * time.Second)
}

// The bucket has 20 records, and 40 are hidden. Node 4 knows that, and so does the checkpoint.
func TestMissedRecreationKeepsLocalRecordsHidden(t *testing.T) {
	for _, recovery := range []bool{false, true} {
		t.Run(fmt.Sprint("recovery=", recovery), func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
				c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(10 * time.Second)
				c.Configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				c.ProduceBatches("t", 0, 20, 40)
				testbed.Must(t, c.DeleteBelow(40))
				c.Sleep(5 * time.Second)
				c.Stop(4)
				recreateT(c)
				if recovery {
					c.LoseTheVoter()
				} else {
					c.Begin(4)
				}
				undoAsOld(c)
				testbed.ExpectEqual(t, "log end offset", c.OffsetAt("old", 0, testbed.Latest), 60)
				testbed.ExpectEqual(t, "log start offset", c.OffsetAt("old", 0, testbed.Earliest), 40)
			})
		})
	}
}

func TestMissedRecreationIgnoresTheAbandonedUploadOfAnEarlierLeader(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(2)
		c.CreateOn([]int{2, 4}, "t", testbed.Tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		failBucketOf(c, 2, objectstoretest.LoseAnswer())
		c.ProduceBatches("t", 0, 1000, 20)
		c.Sleep(10 * time.Second)
		c.Stop(2)
		c.Wipe(2)
		c.Configure(1, "t", "remote.log.copy.disable=true") // stands for the hour until the next segment is rolled
		c.Begin(4)
		c.Sleep(30 * time.Second)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 100)...)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		c.Stop(4)
		recreateT(c)
		c.LoseTheVoter(2)
		undoAsOld(c)
		testbed.ExpectSame(t, c.Read("old", 0, 0), sent)
	})
}

// An unclean election discards the offsets [20, 80) of node 4. The bucket ends inside or after a batch of that log.
//
// Quorum recovery and a pending last upload: a surviving replica continues after what the checkpoint has, unless its
// log diverges from the last remote segment. Without a readable one, records that an unclean election removed can
// return. Hidden records stay hidden.
func TestMissedRecreationDoesNotUploadADivergentLog(t *testing.T) {
	for _, count := range []int{10, 20} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				c.DisableBackup() // so that the election reuses offsets
				c.Begin(2)
				c.CreateOn([]int{4, 2}, "t", testbed.Tiered(map[string]string{
					"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
				}))
				sent := c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(10 * time.Second)
				c.Stop(2)
				failBucketOf(c, 4, objectstoretest.Refuse())
				c.ProduceBatches("t", 0, 1000, 60)
				c.Stop(4)
				c.Begin(2)
				c.Sleep(time.Minute)
				sent = append(sent, c.ProduceBatches("t", 0, 20, count)...)
				c.Sleep(20 * time.Second)
				c.Stop(2)
				c.Wipe(2)
				recreateT(c)
				c.LoseTheVoter(2)
				undoAsOld(c)
				testbed.ExpectSame(t, c.Read("old", 0, 0), sent)
			})
		})
	}
}

func TestMissedRecreationAwaitsNoLastUploadOfALostBroker(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(2)
		c.CreateOn([]int{2}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Stop(4, 2)
		c.Wipe(2)
		recreateT(c)
		c.LoseTheVoter(2)
		undoAsOld(c)
		testbed.ExpectSame(t, c.Read("old", 0, 0), sent)
	})
}

// Node 4 knows of the deletion. The checkpoint has the last upload of partition 0, and partition 1 waits for node 4.
func TestMissedLastUploadIsKeptWhileAnotherIsPending(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
		testbed.Must(t, testbed.Try(c.Admin().UpdatePartitions(c.Ctx(), 2, "t")).OrFail(t).Error())
		c.MoveReplicas("t", 1, 4)
		c.AwaitReplicas("t", 1, 4)
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.BreakBucket(new(objectstoretest.Refuse()))
		sent = append(sent, c.ProduceBatches("t", 0, 20, 40)...)
		other, id := c.ProduceBatches("t", 1, 0, 20), c.TopicT().ID
		c.DeleteTopic("t")
		c.Sleep(2 * time.Second)
		c.Stop(4)
		c.BreakBucket(nil)
		c.Sleep(2 * time.Minute)
		deleted, _ := c.Inspect(1).Image().Deleted(id)
		testbed.ExpectEqual(t, "last upload of partition 0 is done", deleted.Uploads[0].Done, true)
		c.CreateOn([]int{1}, "later", testbed.Tiered(nil))
		later := c.ProduceBatches("later", 0, 0, 20)
		c.LoseTheVoter()
		testbed.ExpectSame(t, c.Read("later", 0, 0), later) // so the checkpoint is newer than the last upload
		c.Sleep(time.Minute)
		c.UndoTopic("t", `{"accept_loss":true}`)
		c.Sleep(30 * time.Second)
		testbed.ExpectSame(t, c.Read("t", 1, 0), other)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

func TestMissedUndoUnderAnotherNameIsKept(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		id := c.TopicT().ID
		c.Stop(4)
		c.DeleteTopic("t")
		c.Sleep(5 * time.Second)
		status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/t", `{"as":"old"}`)
		testbed.ExpectEqual(t, body, status, http.StatusOK)
		c.Sleep(20 * time.Second)
		c.LoseTheVoter()
		topic, _ := c.Inspect(4).Image().TopicInfoByID(id)
		testbed.ExpectEqual(t, "topic name", topic.Name, "old")
	})
}

// Node 4 stops before the first upload.
func TestMissedFirstUploadAndFinalDeletionAreRepeated(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
		c.Sleep(10 * time.Second)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(4)
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		c.DeleteTopic("t")
		c.Sleep(20 * time.Minute)
		c.LoseTheVoter()
		if c.TopicT() != nil {
			t.Errorf("the deleted topic is back with %d records", len(c.Read("t", 0, 0)))
		}
	})
}
