//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

// The follower has crashed and is not fenced yet when the leader's disk stalls. The leader has every record throughout.
func TestASickLeaderDoesNotLoseItsPartitionToAFollowerThatHasCrashed(t *testing.T) {
	for name, level := range map[string]int16{"level 1": command.Level1, "level 2": command.Level2} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 1, nil, func(c *cluster) {
				c.beginAt(level, 1, 2, 3)
				c.createOn([]int{2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
				sent := c.batches("t", 0, 0, 100)
				c.crash(loseSome, 3) // for good
				c.members[2].disks.Files.SetFreeBytes(30_000)
				c.sleep(5 * time.Second)
				c.members[2].disks.Files.SetFreeBytes(1 << 40)
				c.sleep(10 * time.Minute)
				if p := c.partition("t"); p.Leader != 2 {
					t.Fatalf("broker 2 has never stopped and is healthy again, and the partition is %+v", p)
				}
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}
