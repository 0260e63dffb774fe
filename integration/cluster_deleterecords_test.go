//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func TestDeletedRecordsDoNotReturnWhenAFencedEligibleReplicaIsElected(t *testing.T) {
	for _, policy := range []string{"auto", "group"} {
		besideController(t, []string{"firn.log.flush.policy=" + policy}, func(c *cluster) {
			c.createOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
			sent := c.batches("t", 0, 0, 40)
			must(t, c.deleteBelow(10))
			expectEqual(t, "the metadata while all replicas follow", c.topicT().Partitions[0].Deleted, image.Deletion{})
			c.stop(2)
			must(t, c.deleteBelow(30))
			c.stop(1)
			c.begin(2)
			c.awaitISR("t", 2)
			expectEqual(t, "the log start offset", c.offsetAt("t", 0, earliest), 30)
			c.begin(1)
			c.awaitISR("t", 1, 2)
			expectSame(t, c.read("t", 0, 30), sent[30:])
		})
	}
}

func TestAMissedDeletionSparesNewRecordsAtTheSameOffsets(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.batches("t", 0, 0, 20)
		c.stop(2)
		c.batches("t", 0, 20, 40)
		must(t, c.deleteBelow(50))
		c.stop(1)
		c.electTheLaggingReplica()
		expectEqual(t, "the log start offset after the unclean election", c.offsetAt("t", 0, earliest), 20)
		sent := c.batches("t", 0, 20, 40)
		c.restart(2)
		c.awaitISR("t", 2)
		expectSame(t, c.read("t", 0, 20), sent)
	})
}

func TestDeleteRecordsCanBeUndoneDirectlyAfterTieredStorageIsEnabled(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		sent := c.batches("t", 0, 0, 100)
		c.network.Delay(host(1), host(4), 200*time.Millisecond) // creating the tier state takes a round trip
		enable := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		try(c.admin().AlterTopicConfigs(c.context(), enable, "t")).orFail(t)
		var onLeader *image.Topic
		c.poll(5*time.Second, time.Millisecond, "the leader has the setting", func() bool {
			onLeader, _ = c.inspect(1).Image().Topic("t")
			return settings.IsTiered(onLeader.Configs)
		})
		if onLeader.Partitions[0].Tier != nil {
			t.Fatal("the tier state exists already")
		}
		must(t, c.deleteBelow(100))
		c.sleep(20 * time.Second)
		try(c.undoRecords()).orFail(t)
		expectSame(t, c.everything("t", 0), sent)
	})
}

func TestALaterDeletionDoesNotForgetAnEarlierOne(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.batches("t", 0, 0, 20)
		c.stop(2)
		c.batches("t", 0, 20, 40)
		c.stop(3)
		must(t, c.deleteBelow(50))
		c.stop(1)
		c.electTheLaggingReplica()
		must(t, c.deleteBelow(10))
		c.stop(2)
		c.begin(3)
		c.sleep(20 * time.Second)
		must(t, c.elect(kadm.ElectLiveReplica, "t"))
		c.awaitISR("t", 3)
		expectEqual(t, "the log start offset", c.offsetAt("t", 0, earliest), 50)
	})
}
