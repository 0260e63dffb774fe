//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
)

// The lost voters form a quorum and write a checkpoint before the recovered node starts.
func TestARecoveredNodeNamesLostVotersThatRanWithTheirOldDisks(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
		sent := c.batches("t", 0, 0, 100)
		c.sleep(2 * time.Minute)
		c.crash(loseNothing, 1, 2, 3)
		try(c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).orFail(t)
		c.begin(1, 2)
		c.sleep(2 * time.Minute)
		c.crash(loseNothing, 1, 2)
		c.wipe(1, 2)
		c.begin(3)
		c.sleep(time.Minute)
		expectWords(t, c.findings(3), "bucket_ahead", "lost voters have run with their old disks")

		c.stop(3)
		c.adopt(3, restore.AdoptOptions{Execute: true})
		c.begin(3, 1, 2)
		sent = append(sent, c.batches("t", 0, 100, 20)...)
		c.within(5*time.Minute, "uploads continue", func() bool {
			topic, _ := c.inspect(3).Image().Topic("t")
			return topic.Partitions[0].Tier.End > sent[119].Offset
		})
		if found := c.findings(3); strings.Contains(found, "bucket_") {
			t.Errorf("health: %s", found)
		}
		expectSame(t, c.everything("t", 0), sent)
	})
}
