//go:build integration

package recovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func topicsWithGaps(report *firn.RecoverReport) string {
	var topics []string
	for _, gap := range report.Gaps {
		topics = append(topics, gap.Topic)
	}
	return fmt.Sprint(topics)
}

// Node 4 has the whole metadata log, but cannot know that.
func TestARecoveryLeavesGapsOnlyWhereALostBrokerCouldHaveLed(t *testing.T) {
	withOneOffsetsPartition(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{4, 1}, "local", map[string]string{"remote.storage.enable": "false"})
		for topic, on := range map[string][]int{"own": {4}, "shared": {4, 1}, "moved": {1}} {
			c.CreateOn(on, topic, testbed.Tiered(nil))
			c.ProduceBatches(topic, 0, 0, 20)
		}
		c.Sleep(time.Minute)
		c.Crash(machine.LoseNothing, 1, 4)
		report := c.RecoverNode4()
		testbed.ExpectEqual(c.T, "partitions that are behind", len(report.Behind), 0)
		testbed.ExpectEqual(c.T, "topics with gaps", topicsWithGaps(report), "[moved shared]")
	})
}

// The lost node has acknowledged the offsets [40, 100), which are not uploaded.
func TestNewRecordsSkipTheOffsetsThatARecoveryHasLost(t *testing.T) {
	for name, replicas := range map[string][]int{"a short replica survives": {1, 4}, "no replica survives": {1}} {
		t.Run(name, func(t *testing.T) {
			testbed.WithOneVoter(t, func(c *testbed.Cluster) {
				c.CreateOn(replicas, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
				sent := c.ProduceBatches("t", 0, 0, 40)
				c.Sleep(10 * time.Second)
				c.Configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				c.Sleep(10 * time.Second)
				c.Crash(machine.LoseNothing, 4)
				c.Sleep(time.Minute)
				c.ProduceBatches("t", 0, 40, 60)
				report := c.LoseTheVoter()
				if len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1_000_100 {
					c.Fatalf("the gaps are %+v, want one that counts from the high watermark", report.Gaps)
				}
				c.Restart(4)
				testbed.ExpectEqual(c.T, "log end offset", c.OffsetAt("t", 0, testbed.Latest), 40)
				added := c.ProduceBatches("t", 0, 100, 20)
				testbed.ExpectEqual(c.T, "first new offset", added[0].Offset, report.Gaps[0].Ceiling)
				testbed.ExpectSame(c.T, c.ReadAll("t", 0), slices.Concat(sent, added))
			})
		})
	}
}

func TestARecoveryReportsACorruptNewerCheckpoint(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseNothing, 4)
		c.CreateOn([]int{1}, "later", nil)
		c.Sleep(time.Minute)
		prefix := c.Inspect(1).Image().ClusterID.Hex() + "/meta/ckpt/"
		c.Crash(machine.LoseAllUnsynced, 1)
		for _, key := range c.Objects(prefix) {
			c.PutObject(key, []byte("corrupt"))
		}
		report := c.RecoverNode4()
		if len(report.Damaged) == 0 || report.CheckpointAt != "" || len(report.Behind) != 1 ||
			len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1<<30 {
			t.Errorf("%+v", report)
		}
	})
}

// Tiering is enabled while the partition has no leader. Its log starts at 10, and the survivor lacks [40, 100).
func TestARecoveryLeavesAGapInASurvivingLogWithoutTierState(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(5)
		c.CreateOn([]int{5, 4}, "t", map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"})
		sent := c.ProduceBatches("t", 0, 0, 40)
		c.Must(c.DeleteBelow(10))
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(time.Minute)
		c.ProduceBatches("t", 0, 40, 60)
		c.Crash(machine.LoseNothing, 5)
		c.Sleep(time.Minute)
		c.Configure(1, "t", "remote.storage.enable=true", "remote.log.copy.disable=true", "local.retention.ms=-2")
		if topic, _ := c.Inspect(1).Image().Topic("t"); topic.Partitions[0].Tier != nil {
			c.Fatalf("the partition has the tier state %+v", topic.Partitions[0].Tier)
		}
		report := c.LoseTheVoter(5)
		if len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1<<30 {
			c.Fatalf("the gaps are %+v, want one with the largest margin", report.Gaps)
		}
		c.Restart(4)
		added := c.ProduceBatches("t", 0, 100, 20)
		testbed.ExpectEqual(c.T, "first new offset", added[0].Offset, report.Gaps[0].Ceiling)
		want := slices.Concat(sent[10:], added)
		testbed.ExpectSame(c.T, c.ReadAll("t", 0), want)

		c.Configure(4, "t", "remote.log.copy.disable=false")
		c.Sleep(time.Minute)
		if tier := c.TierOfT(); tier.Start != 10 || tier.End != added[19].Offset+1 || tier.Ceiling != 0 {
			c.Errorf("after the uploads the tier state is %+v", tier)
		}
		testbed.ExpectSame(c.T, c.ReadAll("t", 0), want)
	})
}
