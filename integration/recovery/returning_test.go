//go:build integration

package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
)

// The lost voters form a quorum and write a checkpoint before the recovered node starts.
func TestARecoveredNodeNamesLostVotersThatRanWithTheirOldDisks(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(map[string]string{"min.insync.replicas": "1"}))
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Minute)
		c.Crash(machine.LoseNothing, 1, 2, 3)
		testbed.Try(c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).OrFail(t)
		c.Begin(1, 2)
		c.Sleep(2 * time.Minute)
		c.Crash(machine.LoseNothing, 1, 2)
		c.Wipe(1, 2)
		c.Begin(3)
		c.Sleep(time.Minute)
		testbed.ExpectWords(t, c.Findings(3), "bucket_ahead", "lost voters have run with their old disks")

		c.Stop(3)
		c.Adopt(3, restore.AdoptOptions{Execute: true})
		c.Begin(3, 1, 2)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 20)...)
		c.Within(5*time.Minute, "uploads continue", func() bool {
			topic, _ := c.Inspect(3).Image().Topic("t")
			return topic.Partitions[0].Tier.End > sent[119].Offset
		})
		if found := c.Findings(3); strings.Contains(found, "bucket_") {
			t.Errorf("health: %s", found)
		}
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}
