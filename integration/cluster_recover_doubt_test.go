//go:build integration

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
)

// withDefaultTimers is withOneOffsetsPartition with a checkpoint every minute and an upload every hour.
func withDefaultTimers(t *testing.T, body func(c *cluster)) {
	settings := []string{"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3"}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		body(c)
	})
}

// awaitPeriodicCheckpoint returns when the next checkpoint is almost a minute away.
func (c *cluster) awaitPeriodicCheckpoint() {
	c.t.Helper()
	c.sleep(3 * time.Minute)
	prefix := c.inspect(4).Image().ClusterID.Hex() + "/meta/ckpt/"
	before := c.objects(prefix)
	c.setGroupSetting("any", "consumer.session.timeout.ms", new("50000"))
	c.within(2*time.Minute, "a checkpoint is written", func() bool { return !slices.Equal(c.objects(prefix), before) })
	c.sleep(2 * time.Second)
}

// Without an offset, a group starts at the end of the log by default.
func TestAGroupThatAnOutdatedSurvivorLacksGetsTheOffsetsOfTheCheckpoint(t *testing.T) {
	withOneOffsetsPartition(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
		c.batches("t", 0, 0, 40)
		c.standsAt("old", "t", 20)
		c.awaitISR(kafka.GroupMetadataTopic, 1, 4)
		c.sleep(10 * time.Second)
		c.stop(4)
		c.createOn([]int{1}, "later", tiered(nil))
		c.batches("later", 0, 0, 40)
		c.standsAt("old", "later", 10)
		c.standsAt("new", "t", 30)
		c.loseTheVoter()
		c.expectOffset("old", "t", 20)
		c.expectOffset("old", "later", 10)
		c.expectOffset("new", "t", 30)
	})
}

// Node 4 is alone in the ISR when it fails. No checkpoint has the election of node 2 that follows.
func TestARecoveryLeavesAGapIfALostReplicaWasNotInSync(t *testing.T) {
	withDefaultTimers(t, func(c *cluster) {
		c.begin(2)
		c.createOn([]int{4, 2}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
		c.batches("t", 0, 0, 20)
		c.stop(2)
		c.awaitISR("t", 4)
		c.awaitPeriodicCheckpoint()
		c.crash(loseNothing, 4)
		c.begin(2)
		c.sleep(20 * time.Second)
		if c.leaderOf("t", 0) != 2 {
			must(t, c.elect(kadm.ElectLiveReplica, "t"))
		}
		lost := c.batches("t", 0, 20, 20)
		c.crash(loseAllUnsynced, 1, 2)
		report := c.recoverNode4(2)
		expectEqual(t, "newer checkpoint", report.CheckpointAt, "")
		if !strings.Contains(strings.Join(report.Warnings, " "), "may never have been committed") {
			t.Errorf("the report does not doubt the survivor's last records: %q", report.Warnings)
		}
		if first := c.batches("t", 0, 40, 1)[0].Offset; first <= lost[19].Offset {
			t.Errorf("a new record has offset %d, and a lost one had %d", first, lost[19].Offset)
		}
	})
}

// Node 4 fails half a minute before node 1, and no checkpoint shows that.
func TestARecoveryNamesTheTopicsThatMayReuseOffsets(t *testing.T) {
	withDefaultTimers(t, func(c *cluster) {
		topics := map[string]map[string]string{
			"untiered": {"remote.storage.enable": "false"},
			"paused":   {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "local.retention.ms": "-2"},
		}
		for name, settings := range topics {
			settings["min.insync.replicas"] = "1"
			c.createOn([]int{1, 4}, name, settings)
			c.batches(name, 0, 0, 20)
		}
		c.awaitPeriodicCheckpoint()
		c.crash(loseNothing, 4)
		c.sleep(20 * time.Second)
		for name := range topics {
			c.batches(name, 0, 20, 20)
		}
		c.crash(loseAllUnsynced, 1)
		report := c.recoverNode4()
		expectEqual(t, "newer checkpoint", report.CheckpointAt, "")
		for name := range topics {
			if !slices.ContainsFunc(report.Unproven, func(p firn.BehindPartition) bool { return p.Topic == name }) {
				t.Errorf("%s is not listed as unproven: %v", name, report.Unproven)
			}
			named := strings.Contains(strings.Join(report.Warnings, " "), name) ||
				slices.ContainsFunc(report.Behind, func(p firn.BehindPartition) bool { return p.Topic == name })
			if first := c.batches(name, 0, 40, 1)[0].Offset; first < 40 && !named {
				t.Errorf("%s reuses offset %d, and the report does not name it: %+v", name, first, report)
			}
		}
	})
}

func TestALossSoonAfterARecoveryReusesNoOffset(t *testing.T) {
	for name, lose := range map[string]func(c *cluster){
		"restore": func(c *cluster) {
			c.crash(loseAllUnsynced, 4)
			c.wipe(4)
			c.restore(4, firn.RestoreOptions{})
			c.begin(4)
		},
		"recovery of a node that has missed the first": func(c *cluster) {
			c.crash(loseAllUnsynced, 4)
			c.voters, c.brokers = []int{2}, []string{address(2)}
			try(c.recover(2, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 4}})).orFail(c.t)
			c.begin(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefaultTimers(t, func(c *cluster) {
				c.begin(2)
				c.createOn([]int{1, 4}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
				c.batches("t", 0, 0, 20)
				c.sleep(3 * time.Minute)
				c.stop(2)
				c.sleep(time.Minute)
				c.stop(4)
				c.loseTheVoter()
				c.sleep(20 * time.Second)
				lost := c.batches("t", 0, 20, 20)
				lose(c)
				c.sleep(20 * time.Second)
				if first := c.batches("t", 0, 40, 1)[0].Offset; first <= lost[19].Offset {
					t.Errorf("a new record has offset %d, and a lost one had %d", first, lost[19].Offset)
				}
			})
		})
	}
}

func TestARestoreListsTheRecordsOnBothSidesOfTheGapOfARecovery(t *testing.T) {
	withDefaultTimers(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"min.insync.replicas": "1", "firn.remote.roll.ms": "3600000"}))
		c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.batches("t", 0, 0, 20)
		c.sleep(3 * time.Minute)
		c.stop(4)
		c.loseTheVoter()
		c.sleep(20 * time.Second)
		first := c.batches("t", 0, 20, 5)[0].Offset
		c.sleep(3 * time.Minute)
		c.crash(loseAllUnsynced, 4)
		c.wipe(4)
		report := c.restore(4, firn.RestoreOptions{})
		expectEqual(c.t, "lost offsets", fmt.Sprint(report.Topics[0].Partitions[0].Lost), fmt.Sprintf("[{0 20} {%d %d}]", first, first+5))
	})
}
