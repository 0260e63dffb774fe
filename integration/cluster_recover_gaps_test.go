//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn"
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
	for level, want := range map[int]string{8: "[]", 9: "[moved shared]"} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			withOneOffsetsPartition(t, func(c *cluster) {
				c.createOn([]int{4, 1}, "local", map[string]string{"remote.storage.enable": "false"})
				for topic, on := range map[string][]int{"own": {4}, "shared": {4, 1}, "moved": {1}} {
					c.createOn(on, topic, tiered(nil))
					c.batches(topic, 0, 0, 20)
				}
				c.sleep(time.Minute)
				c.crash(loseNothing, 1, 4)
				report := c.recoverNode4()
				expectEqual(c.t, "partitions that are behind", len(report.Behind), 0)
				expectEqual(c.t, "topics with gaps", topicsWithGaps(report), want)
			}, fmt.Sprint("firn.initial.version=", level))
		})
	}
}

// The lost node has acknowledged the offsets [40, 100), which are not uploaded.
func TestNewRecordsSkipTheOffsetsThatARecoveryHasLost(t *testing.T) {
	for name, replicas := range map[string][]int{"a short replica survives": {1, 4}, "no replica survives": {1}} {
		t.Run(name, func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.createOn(replicas, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
				sent := c.batches("t", 0, 0, 40)
				c.sleep(10 * time.Second)
				c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
				c.sleep(10 * time.Second)
				c.crash(loseNothing, 4)
				c.sleep(time.Minute)
				c.batches("t", 0, 40, 60)
				report := c.loseTheVoter()
				if len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1_000_100 {
					c.t.Fatalf("the gaps are %+v, want one that counts from the high watermark", report.Gaps)
				}
				c.restart(4)
				expectEqual(c.t, "log end offset", c.offsetAt("t", 0, latest), 40)
				added := c.batches("t", 0, 100, 20)
				expectEqual(c.t, "first new offset", added[0].Offset, report.Gaps[0].Ceiling)
				expectSame(c.t, c.everything("t", 0), slices.Concat(sent, added))
			})
		})
	}
}

func TestARecoveryReportsACorruptNewerCheckpoint(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
		c.batches("t", 0, 0, 20)
		c.sleep(10 * time.Second)
		c.crash(loseNothing, 4)
		c.createOn([]int{1}, "later", nil)
		c.sleep(time.Minute)
		prefix := c.inspect(1).Image().ClusterID.Hex() + "/meta/ckpt/"
		c.crash(loseAllUnsynced, 1)
		for _, key := range c.objects(prefix) {
			(&erasing{cluster: c}).putObject(key, []byte("corrupt"))
		}
		report := c.recoverNode4()
		if len(report.Damaged) == 0 || report.CheckpointAt != "" || len(report.Behind) != 1 ||
			len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1<<30 {
			t.Errorf("%+v", report)
		}
	})
}

// Tiering is enabled while the partition has no leader. Its log starts at 10, and the survivor lacks [40, 100).
func TestARecoveryLeavesAGapInASurvivingLogWithoutTierState(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(5)
		c.createOn([]int{5, 4}, "t", map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"})
		sent := c.batches("t", 0, 0, 40)
		must(c.t, c.deleteBelow(10))
		c.sleep(10 * time.Second)
		c.crash(loseNothing, 4)
		c.sleep(time.Minute)
		c.batches("t", 0, 40, 60)
		c.crash(loseNothing, 5)
		c.sleep(time.Minute)
		c.configure(1, "t", "remote.storage.enable=true", "remote.log.copy.disable=true", "local.retention.ms=-2")
		if topic, _ := c.inspect(1).Image().Topic("t"); topic.Partitions[0].Tier != nil {
			c.t.Fatalf("the partition has the tier state %+v", topic.Partitions[0].Tier)
		}
		report := c.loseTheVoter(5)
		if len(report.Gaps) != 1 || report.Gaps[0].Ceiling < 1<<30 {
			c.t.Fatalf("the gaps are %+v, want one with the largest margin", report.Gaps)
		}
		c.restart(4)
		added := c.batches("t", 0, 100, 20)
		expectEqual(c.t, "first new offset", added[0].Offset, report.Gaps[0].Ceiling)
		want := slices.Concat(sent[10:], added)
		expectSame(c.t, c.everything("t", 0), want)

		c.configure(4, "t", "remote.log.copy.disable=false")
		c.sleep(time.Minute)
		if tier := c.tierOfT(); tier.Start != 10 || tier.End != added[19].Offset+1 || tier.Ceiling != 0 {
			c.t.Errorf("after the uploads the tier state is %+v", tier)
		}
		expectSame(c.t, c.everything("t", 0), want)
	})
}
