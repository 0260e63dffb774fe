//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// The boot id does not prove that logs are complete. A volume that is detached by force keeps what was flushed and drops
// the rest, and the machine does not reboot.

// loseVolume ends a node whose disk drops what was not flushed, on a machine that goes on.
func (c *cluster) loseVolume(id int) {
	c.crash(loseAllUnsynced, id)
	c.members[id].powerCuts-- // the boot id stays
}

// A broker on the controller's node is not fenced when it registers, and must still give up its leadership.
func TestALeaderWhoseVolumeIsMountedAgainDoesNotLeadWithLess(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.batches("t", 0, 0, 100)
		c.sleep(2 * time.Second)
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.loseVolume(1)
		c.sleep(time.Minute)
		c.begin(1)
		c.sleep(time.Minute)
		c.inSync("t")
		if end := c.endOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// Here the volume may be away for any time: the replica waits as an eligible one.
func TestAReplicaWhoseVolumeIsMountedAgainIsNotEligible(t *testing.T) {
	inPair(t, "2", func(c *cluster) {
		sent := c.batches("t", 0, 0, 100)
		c.sleep(2 * time.Second)
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.loseVolume(3)
		c.sleep(2 * time.Minute)
		c.stop(2) // in order, with everything on its disk
		c.begin(3)
		c.sleep(10 * time.Second)
		c.begin(2)
		c.awaitISR("t", 2, 3)
		if end := c.endOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by two replicas, one disk has failed, and the log ends at %d", len(sent), end)
		}
	})
}

// The start finds the damage, cuts the log there and says so.
func TestALeaderWhoseLogIsCutAfterAKillDoesNotLeadWithLess(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.batches("t", 0, 0, 100)
		c.sleep(2 * time.Second)
		at := len(c.logOf(1, "t", 0)) + 100
		sent = append(sent, c.batches("t", 0, 100, 100)...)
		c.crash(loseNothing, 1)
		files, name := c.members[1].disks.Files, c.folderOf(1, "t", 0)+"/00000000000000000000.log"
		data := try(vfs.ReadFile(files, name)).orFail(t)
		data[at] ^= 0xff
		must(t, vfs.WriteFileAtomic(files, name, data))
		c.begin(1)
		c.sleep(time.Minute)
		c.inSync("t")
		if end := c.endOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged by three replicas, one has a bad byte, and the log ends at %d", len(sent), end)
		}
	})
}

// After kill -9 of all three nodes any two are enough, also if one of them has lost its unflushed writes.
func TestTwoOfThreeKilledNodesResumeWithTheLongerLog(t *testing.T) {
	for gone := 1; gone <= 3; gone++ {
		for _, rack := range []string{"", "one"} {
			t.Run(fmt.Sprintf("node %d stays down, rack %q", gone, rack), func(t *testing.T) {
				inCluster(t, uint64(gone), 3, []string{"broker.rack=" + rack}, func(c *cluster) {
					c.begin(1, 2, 3)
					c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
					sent := c.batches("t", 0, 0, 100)
					back := c.others(gone)
					c.loseVolume(back[0])
					c.crash(loseNothing, back[1], gone)
					killed := time.Now()
					c.begin(back...)
					c.awaitISR("t", int32(back[0]), int32(back[1]))
					if took := time.Since(killed); took > 15*time.Second {
						t.Errorf("the partition takes writes after %v", took)
					}
					expectSame(t, c.read("t", 0, 0), sent)
					if unclean := c.total("uncleanleaderelections_total"); unclean != 0 {
						t.Errorf("%v elections count as unclean", unclean)
					}
				})
			})
		}
	}
}

// The metadata remembers which replicas were only killed, so that a restart of the controller does not add a wait.
func TestKilledReplicasResumeAcrossARestartOfTheController(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.begin(2, 3, 4)
		c.createOn([]int{2, 3, 4}, "t", map[string]string{"min.insync.replicas": "2"})
		c.createOn([]int{4}, "single", nil)
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseNothing, 2, 3, 4)
		c.sleep(time.Minute)
		c.begin(4)
		c.sleep(time.Second)
		if single, several := c.partition("single"), c.partition("t"); single.Leader != 4 || several.Leader >= 0 {
			t.Errorf("with one broker back the partitions are %+v and %+v", single, several)
		}
		c.crash(loseSome, 1)
		c.begin(1)
		c.begin(2)
		c.awaitISR("t", 2, 4)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// A leader that flushes every write has no proof either once the start finds a corrupt batch among them.
func TestALeaderThatFlushedDoesNotLeadWithACorruptTail(t *testing.T) {
	inCluster(t, 1, 1, []string{"firn.log.flush.policy=group"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
		sent := c.batches("t", 0, 0, 100)
		c.crash(loseNothing, 1)
		files, name := c.members[1].disks.Files, c.folderOf(1, "t", 0)+"/00000000000000000000.log"
		data := try(vfs.ReadFile(files, name)).orFail(t)
		data[len(data)-1] ^= 0xff
		must(t, vfs.WriteFileAtomic(files, name, data))
		c.begin(1)
		c.inSync("t")
		if end := c.endOf("t", 0); end != int64(len(sent)) {
			t.Errorf("%d records were acknowledged, and the log ends at %d", len(sent), end)
		}
	})
}
