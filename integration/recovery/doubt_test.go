//go:build integration

package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// withDefaultTimers is withOneOffsetsPartition with a checkpoint every minute and an upload every hour.
func withDefaultTimers(t *testing.T, body func(c *testbed.Cluster)) {
	settings := []string{"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		body(c)
	})
}

// awaitPeriodicCheckpoint returns when the next checkpoint is almost a minute away.
func awaitPeriodicCheckpoint(c *testbed.Cluster) {
	c.Helper()
	c.Sleep(3 * time.Minute)
	prefix := c.Inspect(4).Image().ClusterID.Hex() + "/meta/ckpt/"
	before := c.Objects(prefix)
	setGroupSetting(c, "any", "consumer.session.timeout.ms", new("50000"))
	c.Within(2*time.Minute, "a checkpoint is written", func() bool { return !slices.Equal(c.Objects(prefix), before) })
	c.Sleep(2 * time.Second)
}

// Without an offset, a group starts at the end of the log by default.
func TestAGroupThatAnOutdatedSurvivorLacksGetsTheOffsetsOfTheCheckpoint(t *testing.T) {
	withOneOffsetsPartition(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
		c.ProduceBatches("t", 0, 0, 40)
		c.CommitOffsets("old", "t", 20)
		c.AwaitISR(kafka.GroupMetadataTopic, 1, 4)
		c.Sleep(10 * time.Second)
		c.Stop(4)
		c.CreateOn([]int{1}, "later", testbed.Tiered(nil))
		c.ProduceBatches("later", 0, 0, 40)
		c.CommitOffsets("old", "later", 10)
		c.CommitOffsets("new", "t", 30)
		c.LoseTheVoter()
		c.ExpectOffset("old", "t", 20)
		c.ExpectOffset("old", "later", 10)
		c.ExpectOffset("new", "t", 30)
	})
}

// Node 4 is alone in the ISR when it fails. No checkpoint has the election of node 2 that follows.
func TestARecoveryLeavesAGapIfALostReplicaWasNotInSync(t *testing.T) {
	withDefaultTimers(t, func(c *testbed.Cluster) {
		c.DisableBackup() // with it, the election sets a ceiling, which a checkpoint has at once
		c.Begin(2)
		c.CreateOn([]int{4, 2}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(2)
		c.AwaitISR("t", 4)
		awaitPeriodicCheckpoint(c)
		c.Crash(machine.LoseNothing, 4)
		c.Begin(2)
		c.Sleep(20 * time.Second)
		if c.LeaderOf("t", 0) != 2 {
			testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		}
		lost := c.ProduceBatches("t", 0, 20, 20)
		c.Crash(machine.LoseAllUnsynced, 1, 2)
		report := c.RecoverNode4(2)
		testbed.ExpectEqual(t, "newer checkpoint", report.CheckpointAt, "")
		if !strings.Contains(strings.Join(report.Warnings, " "), "may never have been committed") {
			t.Errorf("the report does not doubt the survivor's last records: %q", report.Warnings)
		}
		if first := c.ProduceBatches("t", 0, 40, 1)[0].Offset; first <= lost[19].Offset {
			t.Errorf("a new record has offset %d, and a lost one had %d", first, lost[19].Offset)
		}
	})
}

// Node 4 fails half a minute before node 1, and no checkpoint shows that.
func TestARecoveryNamesTheTopicsThatMayReuseOffsets(t *testing.T) {
	withDefaultTimers(t, func(c *testbed.Cluster) {
		topics := map[string]map[string]string{
			"untiered": {"remote.storage.enable": "false"},
			"paused":   {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "local.retention.ms": "-2"},
		}
		for name, settings := range topics {
			settings["min.insync.replicas"] = "1"
			c.CreateOn([]int{1, 4}, name, settings)
			c.ProduceBatches(name, 0, 0, 20)
		}
		awaitPeriodicCheckpoint(c)
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(20 * time.Second)
		for name := range topics {
			c.ProduceBatches(name, 0, 20, 20)
		}
		c.Crash(machine.LoseAllUnsynced, 1)
		report := c.RecoverNode4()
		testbed.ExpectEqual(t, "newer checkpoint", report.CheckpointAt, "")
		for name := range topics {
			if !slices.ContainsFunc(report.Unproven, func(p firn.BehindPartition) bool { return p.Topic == name }) {
				t.Errorf("%s is not listed as unproven: %v", name, report.Unproven)
			}
			named := strings.Contains(strings.Join(report.Warnings, " "), name) ||
				slices.ContainsFunc(report.Behind, func(p firn.BehindPartition) bool { return p.Topic == name })
			if first := c.ProduceBatches(name, 0, 40, 1)[0].Offset; first < 40 && !named {
				t.Errorf("%s reuses offset %d, and the report does not name it: %+v", name, first, report)
			}
		}
	})
}

func TestALossSoonAfterARecoveryReusesNoOffset(t *testing.T) {
	for name, lose := range map[string]func(c *testbed.Cluster){
		"restore": func(c *testbed.Cluster) {
			c.Crash(machine.LoseAllUnsynced, 4)
			c.Wipe(4)
			c.Restore(4, firn.RestoreOptions{})
			c.Begin(4)
		},
		"recovery of a node that has missed the first": func(c *testbed.Cluster) {
			c.Crash(machine.LoseAllUnsynced, 4)
			c.Voters, c.Brokers = []int{2}, []string{testbed.Address(2)}
			testbed.Try(c.Recover(2, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 4}})).OrFail(c.T)
			c.Begin(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDefaultTimers(t, func(c *testbed.Cluster) {
				c.Begin(2)
				c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
				c.ProduceBatches("t", 0, 0, 20)
				c.Sleep(3 * time.Minute)
				c.Stop(2)
				c.Sleep(time.Minute)
				c.Stop(4)
				c.LoseTheVoter()
				c.Sleep(20 * time.Second)
				lost := c.ProduceBatches("t", 0, 20, 20)
				lose(c)
				c.Sleep(20 * time.Second)
				if first := c.ProduceBatches("t", 0, 40, 1)[0].Offset; first <= lost[19].Offset {
					t.Errorf("a new record has offset %d, and a lost one had %d", first, lost[19].Offset)
				}
			})
		})
	}
}

func TestARestoreListsTheRecordsOnBothSidesOfTheGapOfARecovery(t *testing.T) {
	withDefaultTimers(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1", "firn.remote.roll.ms": "3600000"}))
		c.Configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(3 * time.Minute)
		c.Stop(4)
		c.LoseTheVoter()
		c.Sleep(20 * time.Second)
		first := c.ProduceBatches("t", 0, 20, 5)[0].Offset
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		report := c.Restore(4, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "lost offsets", fmt.Sprint(report.Topics[0].Partitions[0].Lost), fmt.Sprintf("[{0 20} {%d %d}]", first, first+5))
	})
}
