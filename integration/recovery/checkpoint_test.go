//go:build integration

package recovery

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// The retention of the topic is unlimited at every moment before the recovery.
//
// Quorum recovery and broker settings, disabling tiered storage: topics keep the defaults that belong to their
// settings, and their remote segments.
func TestMissedClusterDefaultsAreRecoveredWithTheTopicSettings(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		setDefault := func(value string) {
			change := []kadm.AlterConfig{{Name: "log.retention.ms", Value: &value}}
			testbed.Must(t, testbed.Try(c.Admin().AlterBrokerConfigs(c.Ctx(), change)).OrFail(t)[0].Err)
		}
		setDefault("300000")
		c.CreateOn([]int{1, 4}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Stop(4)
		setDefault("-1")
		change := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}
		testbed.Must(t, testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), change, "t")).OrFail(t)[0].Err)
		c.Sleep(11 * time.Minute)
		testbed.ExpectEqual(t, "log start offset before", c.OffsetAt("t", 0, testbed.Earliest), 0)
		c.LoseTheVoter()
		c.Sleep(6 * time.Minute)
		testbed.ExpectEqual(t, "log start offset after", c.OffsetAt("t", 0, testbed.Earliest), 0)
	})
}

// Quorum recovery and a recreated topic: the new tiered topic has the name, and the old one can still be brought back.
//
//suite:compat
func TestMissedRecreationOfATopicKeepsBoth(t *testing.T) {
	for _, undone := range []bool{false, true} {
		t.Run(fmt.Sprint("undone=", undone), func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 4}, "t", testbed.Tiered(nil))
				old := c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(10 * time.Second)
				c.Stop(4)
				c.DeleteTopic("t")
				c.Sleep(5 * time.Second)
				c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"firn.hold": "true"}))
				sent := c.ProduceBatches("t", 0, 1000, 100)
				if undone {
					status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/t", `{"as":"old"}`)
					testbed.ExpectEqual(t, body, status, http.StatusOK)
				}
				c.Sleep(20 * time.Second)
				c.LoseTheVoter()
				if !undone {
					c.UndoTopic("t", `{"as":"old"}`)
				}
				c.Sleep(20 * time.Minute)
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				testbed.ExpectSame(t, c.Read("old", 0, 0), old)
			})
		})
	}
}

func TestMissedUploadsReplaceADivergentLog(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.DisableBackup() // so that the election reuses offsets
		c.Begin(2)
		c.CreateOn([]int{4, 2}, "t", testbed.Tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Stop(2)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		c.ProduceBatches("t", 0, 1000, 40)
		c.Stop(4)
		c.BreakBucket(nil)
		c.Begin(2)
		c.Sleep(time.Minute)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 40)...)
		c.Sleep(20 * time.Second)
		c.Stop(2)
		c.Wipe(2)
		c.LoseTheVoter(2)
		testbed.ExpectEqual(t, "remote end", c.TierOfT().End, 60)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(4), "Copies are kept on broker 4")
	})
}

func TestMissedDisablingOfTieredStorageKeepsTheRecords(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "1"}))
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		c.ProduceBatches("t", 0, 100, 20)
		c.Sleep(10 * time.Second)
		c.Configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.Sleep(20 * time.Minute)
		testbed.ExpectEqual(t, "log start offset before", c.OffsetAt("t", 0, testbed.Earliest), 0)
		c.LoseTheVoter()
		c.Sleep(10 * time.Minute)
		testbed.ExpectEqual(t, fmt.Sprintf("log start offset with %+v", c.TierOfT()), c.OffsetAt("t", 0, testbed.Earliest), 0)
		testbed.ExpectSame(t, c.Read("t", 0, 0)[:100], sent)
	})
}

func TestMissedDeletionWhoseObjectsAreGoneIsRepeated(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"firn.undo.ms": "0"}))
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		c.DeleteTopic("t")
		c.Sleep(20 * time.Minute)
		c.LoseTheVoter()
		if c.TopicT() != nil {
			t.Error("the topic is back without its objects")
		}
	})
}

// Quorum recovery and a replica that diverges from the bucket: it serves the uploaded records, unless it is in sync and
// an earlier leader abandoned the upload. A log that is not shorter than the bucket's is kept in a -lost-damaged
// directory.
func TestAQuorumRecoveryIgnoresTheAbandonedUploadOfAnEarlierLeader(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(2)
		c.CreateOn([]int{2, 4}, "t", testbed.Tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		c.Members[2].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.LoseAnswer()})
		c.ProduceBatches("t", 0, 1000, 20)
		c.Sleep(10 * time.Second)
		c.Stop(2)
		c.Wipe(2)
		c.Configure(1, "t", "remote.log.copy.disable=true") // stands for the hour until the next segment is rolled
		c.Begin(4)
		c.Sleep(30 * time.Second)
		sent := c.ProduceBatches("t", 0, 20, 100)
		testbed.ExpectSame(t, c.Read("t", 0, 20), sent)
		c.Stop(4)
		c.LoseTheVoter(2)
		testbed.ExpectEqual(t, "log end offset", c.OffsetAt("t", 0, testbed.Latest), 120)
		testbed.ExpectSame(t, c.Read("t", 0, 20), sent)
	})
}

func TestMissedRecreationLetsTheSurvivorFinishTheLastUpload(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		sent = append(sent, c.ProduceBatches("t", 0, 20, 40)...)
		c.Stop(4)
		c.BreakBucket(nil)
		c.DeleteTopic("t")
		c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 1000, 20)
		c.LoseTheVoter()
		c.Sleep(time.Minute)
		c.UndoTopic("t", `{"as":"old"}`)
		c.Sleep(30 * time.Second)
		testbed.ExpectSame(t, c.Read("old", 0, 0), sent)
	})
}

func TestMissedCreationUnderACollidingNameIsRecovered(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "a_b", map[string]string{"remote.storage.enable": "false"})
		c.Stop(4)
		c.DeleteTopic("a_b")
		c.CreateOn([]int{1}, "a.b", testbed.Tiered(nil))
		sent := c.ProduceBatches("a.b", 0, 0, 20)
		c.LoseTheVoter()
		testbed.ExpectSame(t, c.Read("a.b", 0, 0), sent)
	})
}
