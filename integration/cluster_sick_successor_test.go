//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/command"
)

// The follower has crashed and is not fenced yet when the leader's disk stalls. The leader has every record throughout.
func TestASickLeaderDoesNotLoseItsPartitionToAFollowerThatHasCrashed(t *testing.T) {
	for name, level := range map[string]int16{"level 1": command.Level1, "level 2": command.Level2} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
				c.BeginAt(level, 1, 2, 3)
				c.CreateOn([]int{2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
				sent := c.ProduceBatches("t", 0, 0, 100)
				c.Crash(machine.LoseSome, 3) // for good
				c.Members[2].Disks.Files.SetFreeBytes(30_000)
				c.Sleep(5 * time.Second)
				c.Members[2].Disks.Files.SetFreeBytes(1 << 40)
				c.Sleep(10 * time.Minute)
				if p := c.Partition("t"); p.Leader != 2 {
					t.Fatalf("broker 2 has never stopped and is healthy again, and the partition is %+v", p)
				}
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}
