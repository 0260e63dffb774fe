//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func TestDeletedRecordsDoNotReturnWhenAFencedEligibleReplicaIsElected(t *testing.T) {
	for _, policy := range []string{"auto", "group"} {
		testbed.BesideController(t, []string{"firn.log.flush.policy=" + policy}, func(c *testbed.Cluster) {
			c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
			sent := c.ProduceBatches("t", 0, 0, 40)
			testbed.Must(t, c.DeleteBelow(10))
			testbed.ExpectEqual(t, "the metadata while all replicas follow", c.TopicT().Partitions[0].Deleted, image.Deletion{})
			c.Stop(2)
			testbed.Must(t, c.DeleteBelow(30))
			c.Stop(1)
			c.Begin(2)
			c.AwaitISR("t", 2)
			testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 30)
			c.Begin(1)
			c.AwaitISR("t", 1, 2)
			testbed.ExpectSame(t, c.Read("t", 0, 30), sent[30:])
		})
	}
}

func TestAMissedDeletionSparesNewRecordsAtTheSameOffsets(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(2)
		c.ProduceBatches("t", 0, 20, 40)
		testbed.Must(t, c.DeleteBelow(50))
		c.Stop(1)
		electTheLaggingReplica(c)
		testbed.ExpectEqual(t, "the log start offset after the unclean election", c.OffsetAt("t", 0, testbed.Earliest), 20)
		sent := c.ProduceBatches("t", 0, 20, 40)
		c.Restart(2)
		c.AwaitISR("t", 2)
		testbed.ExpectSame(t, c.Read("t", 0, 20), sent)
	})
}

func TestDeleteRecordsCanBeUndoneDirectlyAfterTieredStorageIsEnabled(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Network.Delay(testbed.HostName(1), testbed.HostName(4), 200*time.Millisecond) // creating the tier state takes a round trip
		enable := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), enable, "t")).OrFail(t)
		var onLeader *image.Topic
		c.Await(5*time.Second, time.Millisecond, "the leader has the setting", func() bool {
			onLeader, _ = c.Inspect(1).Image().Topic("t")
			return settings.IsTiered(onLeader.Configs)
		})
		if onLeader.Partitions[0].Tier != nil {
			t.Fatal("the tier state exists already")
		}
		testbed.Must(t, c.DeleteBelow(100))
		c.Sleep(20 * time.Second)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestALaterDeletionDoesNotForgetAnEarlierOne(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(2)
		c.ProduceBatches("t", 0, 20, 40)
		c.Stop(3)
		testbed.Must(t, c.DeleteBelow(50))
		c.Stop(1)
		electTheLaggingReplica(c)
		testbed.Must(t, c.DeleteBelow(10))
		c.Stop(2)
		c.Begin(3)
		c.Sleep(20 * time.Second)
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitISR("t", 3)
		testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 50)
	})
}
