//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/objectstore"
)

// The retention of the topic is unlimited at every moment before the recovery.
func TestMissedClusterDefaultsAreRecoveredWithTheTopicSettings(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		setDefault := func(value string) {
			change := []kadm.AlterConfig{{Name: "log.retention.ms", Value: &value}}
			must(t, try(c.admin().AlterBrokerConfigs(c.context(), change)).orFail(t)[0].Err)
		}
		setDefault("300000")
		c.createOn([]int{1, 4}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		c.batches("t", 0, 0, 100)
		c.stop(4)
		setDefault("-1")
		change := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}
		must(t, try(c.admin().AlterTopicConfigs(c.context(), change, "t")).orFail(t)[0].Err)
		c.sleep(11 * time.Minute)
		expectEqual(t, "log start offset before", c.offsetAt("t", 0, earliest), 0)
		c.loseTheVoter()
		c.sleep(6 * time.Minute)
		expectEqual(t, "log start offset after", c.offsetAt("t", 0, earliest), 0)
	})
}

func TestMissedRecreationOfATopicKeepsBoth(t *testing.T) {
	for _, undone := range []bool{false, true} {
		t.Run(fmt.Sprint("undone=", undone), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.createOn([]int{1, 4}, "t", tiered(nil))
				old := c.batches("t", 0, 0, 20)
				c.sleep(10 * time.Second)
				c.stop(4)
				c.deleteTopic("t")
				c.sleep(5 * time.Second)
				c.createOn([]int{1}, "t", tiered(map[string]string{"firn.hold": "true"}))
				sent := c.batches("t", 0, 1000, 100)
				if undone {
					status, body := c.send(1, http.MethodPost, view.PathUndoTopic+"/t", `{"as":"old"}`)
					expectEqual(t, body, status, http.StatusOK)
				}
				c.sleep(20 * time.Second)
				c.loseTheVoter()
				if !undone {
					c.undoTopic("t", `{"as":"old"}`)
				}
				c.sleep(20 * time.Minute)
				expectSame(t, c.read("t", 0, 0), sent)
				expectSame(t, c.read("old", 0, 0), old)
			})
		})
	}
}

func TestMissedUploadsReplaceADivergentLog(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{4, 2}, "t", tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.stop(2)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		c.batches("t", 0, 1000, 40)
		c.stop(4)
		c.breakBucket(nil)
		c.begin(2)
		c.sleep(time.Minute)
		sent = append(sent, c.batches("t", 0, 20, 40)...)
		c.sleep(20 * time.Second)
		c.stop(2)
		c.wipe(2)
		c.loseTheVoter(2)
		expectEqual(t, "remote end", c.tierOfT().End, 60)
		expectSame(t, c.read("t", 0, 0), sent)
		c.sleep(time.Minute)
		expectWords(t, c.findings(4), "Copies are kept on broker 4")
	})
}

func TestMissedDisablingOfTieredStorageKeepsTheRecords(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"local.retention.ms": "-2", "min.insync.replicas": "1"}))
		sent := c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.batches("t", 0, 100, 20)
		c.sleep(10 * time.Second)
		c.configure(1, "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.sleep(20 * time.Minute)
		expectEqual(t, "log start offset before", c.offsetAt("t", 0, earliest), 0)
		c.loseTheVoter()
		c.sleep(10 * time.Minute)
		expectEqual(t, fmt.Sprintf("log start offset with %+v", c.tierOfT()), c.offsetAt("t", 0, earliest), 0)
		expectSame(t, c.read("t", 0, 0)[:100], sent)
	})
}

func TestMissedDeletionWhoseObjectsAreGoneIsRepeated(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"firn.undo.ms": "0"}))
		c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.deleteTopic("t")
		c.sleep(20 * time.Minute)
		c.loseTheVoter()
		if c.topicT() != nil {
			t.Error("the topic is back without its objects")
		}
	})
}

func TestAQuorumRecoveryIgnoresTheAbandonedUploadOfAnEarlierLeader(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{2, 4}, "t", tiered(map[string]string{
			"min.insync.replicas": "1", "unclean.leader.election.enable": "true", "local.retention.ms": "-2",
		}))
		c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.members[2].bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.LoseAnswer()})
		c.batches("t", 0, 1000, 20)
		c.sleep(10 * time.Second)
		c.stop(2)
		c.wipe(2)
		c.configure(1, "t", "remote.log.copy.disable=true") // stands for the hour until the next segment is rolled
		c.begin(4)
		c.sleep(30 * time.Second)
		sent := c.batches("t", 0, 20, 100)
		expectSame(t, c.read("t", 0, 20), sent)
		c.stop(4)
		c.loseTheVoter(2)
		expectEqual(t, "log end offset", c.offsetAt("t", 0, latest), 120)
		expectSame(t, c.read("t", 0, 20), sent)
	})
}

func TestMissedRecreationLetsTheSurvivorFinishTheLastUpload(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{4}, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		sent = append(sent, c.batches("t", 0, 20, 40)...)
		c.stop(4)
		c.breakBucket(nil)
		c.deleteTopic("t")
		c.createOn([]int{1}, "t", tiered(nil))
		c.batches("t", 0, 1000, 20)
		c.loseTheVoter()
		c.sleep(time.Minute)
		c.undoTopic("t", `{"as":"old"}`)
		c.sleep(30 * time.Second)
		expectSame(t, c.read("old", 0, 0), sent)
	})
}

func TestMissedCreationUnderACollidingNameIsRecovered(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "a_b", map[string]string{"remote.storage.enable": "false"})
		c.stop(4)
		c.deleteTopic("a_b")
		c.createOn([]int{1}, "a.b", tiered(nil))
		sent := c.batches("a.b", 0, 0, 20)
		c.loseTheVoter()
		expectSame(t, c.read("a.b", 0, 0), sent)
	})
}
