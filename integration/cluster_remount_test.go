//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// The boot id does not prove that logs are complete. A volume that is detached by force keeps what was flushed and drops
// the rest, and the machine does not reboot.

// loseVolume ends a node whose disk drops what was not flushed, on a machine that goes on.
func loseVolume(c *testbed.Cluster, id int) {
	c.Crash(machine.LoseAllUnsynced, id)
	c.Members[id].PowerCuts-- // the boot id stays
}

// A broker on the controller's node is not fenced when it registers, and must still give up its leadership.
func TestALeaderWhoseVolumeIsMountedAgainDoesNotLeadWithLess(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		loseVolume(c, 1)
		c.Sleep(time.Minute)
		c.Begin(1)
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// Here the volume may be away for any time: the replica waits as an eligible one.
func TestAReplicaWhoseVolumeIsMountedAgainIsNotEligible(t *testing.T) {
	inPair(t, "2", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		loseVolume(c, 3)
		c.Sleep(2 * time.Minute)
		c.Stop(2) // in order, with everything on its disk
		c.Begin(3)
		c.Sleep(10 * time.Second)
		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by two replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// The start finds the damage, cuts the log there and says so.
func TestALeaderWhoseLogIsCutAfterAKillDoesNotLeadWithLess(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(2 * time.Second)
		at := len(c.LogOf(1, "t", 0)) + 100
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Crash(machine.LoseNothing, 1)
		files, name := c.Members[1].Disks.Files, c.FolderOf(1, "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[at] ^= 0xff
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(1)
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one has a bad byte, and the log ends at %d", len(sent), end)
		}
	})
}

// After kill -9 of all three nodes any two are enough, also if one of them has lost its unflushed writes.
func TestTwoOfThreeKilledNodesResumeWithTheLongerLog(t *testing.T) {
	for gone := 1; gone <= 3; gone++ {
		for _, rack := range []string{"", "one"} {
			t.Run(fmt.Sprintf("node %d stays down, rack %q", gone, rack), func(t *testing.T) {
				testbed.InCluster(t, uint64(gone), 3, []string{"broker.rack=" + rack}, func(c *testbed.Cluster) {
					c.Begin(1, 2, 3)
					c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
					sent := c.ProduceBatches("t", 0, 0, 100)
					back := c.Others(gone)
					loseVolume(c, back[0])
					c.Crash(machine.LoseNothing, back[1], gone)
					killed := time.Now()
					c.Begin(back...)
					c.AwaitISR("t", int32(back[0]), int32(back[1]))
					if took := time.Since(killed); took > 15*time.Second {
						t.Errorf("the partition takes writes after %v", took)
					}
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
					if unclean := total(c, "uncleanleaderelections_total"); unclean != 0 {
						t.Errorf("%v elections count as unclean", unclean)
					}
				})
			})
		}
	}
}

// The metadata remembers which replicas were only killed, so that a restart of the controller does not add a wait.
func TestKilledReplicasResumeAcrossARestartOfTheController(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.Begin(2, 3, 4)
		c.CreateOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		c.CreateOn([]int{4}, "single", nil)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseNothing, 2, 3, 4)
		c.Sleep(time.Minute)
		c.Begin(4)
		c.Sleep(time.Second)
		if single, several := c.Partition("single"), c.Partition("t"); single.Leader != 4 || several.Leader >= 0 {
			t.Errorf("with one broker back the partitions are %+v and %+v", single, several)
		}
		c.Crash(machine.LoseSome, 1)
		c.Begin(1)
		c.Begin(2)
		c.AwaitISR("t", 2, 4)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// A leader that flushes every write has no proof either once the start finds a corrupt batch among them.
func TestALeaderThatFlushedDoesNotLeadWithACorruptTail(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.log.flush.policy=group"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Crash(machine.LoseNothing, 1)
		files, name := c.Members[1].Disks.Files, c.FolderOf(1, "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[len(data)-1] ^= 0xff
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(1)
		c.AwaitInSync("t")
		if end := c.EndOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged, and the log ends at %d", len(sent), end)
		}
	})
}
