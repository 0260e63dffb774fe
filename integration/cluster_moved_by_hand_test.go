//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/vfs"
)

// copyPartition copies the directory of partition t-0 on a stopped broker.
func (c *cluster) copyPartition(broker int, from, to string) {
	c.t.Helper()
	files := c.members[broker].disks.Files
	must(c.t, vfs.MkdirAllDurable(files, to))
	for _, name := range try(files.List(from)).orFail(c.t) {
		must(c.t, vfs.WriteFileAtomic(files, to+"/"+name, try(vfs.ReadFile(files, from+"/"+name)).orFail(c.t)))
	}
}

// directoriesOfT returns the log directory that has t-0 on a broker, and the other one.
func (c *cluster) directoriesOfT(broker int) (in, other string) {
	if dir, _ := c.placeOf(broker, "t"); dir == firstDirectory {
		return firstDirectory, secondDirectory
	}
	return secondDirectory, firstDirectory
}

// A partition directory that is moved to another log directory of a stopped broker is served there, as in Kafka, also
// if the old log directory is gone. The metadata follows, so that it can be moved back.
func TestAPartitionMovedByHandIsServedWhereItIs(t *testing.T) {
	for _, replicas := range [][]int{{1}, {2}, {2, 1}} {
		for _, removed := range []bool{false, true} {
			t.Run(fmt.Sprintf("replicas %v, old directory removed %t", replicas, removed), func(t *testing.T) {
				inCluster(t, 1, 1, []string{twoDirectories}, func(c *cluster) {
					broker, isr := replicas[0], []int32{int32(replicas[0])}
					if len(replicas) > 1 {
						isr = []int32{1, 2}
					}
					c.begin([]int{1, 2}[:broker]...)
					c.createOn(replicas, "t", map[string]string{"remote.storage.enable": "false", "file.delete.delay.ms": "0"})
					sent := c.batches("t", 0, 0, 100)
					from, to := c.directoriesOfT(broker)
					c.stop(broker)
					c.copyPartition(broker, from+"/t-0", to+"/t-0")
					must(t, c.members[broker].disks.Files.RemoveAll(from+"/t-0"))
					if removed {
						c.member(broker).settings = []string{"log.dirs=" + to}
					}
					c.begin(broker)
					c.awaitPlace(broker, "t", to)
					c.awaitISR("t", isr...)
					sent = append(sent, c.batches("t", 0, 100, 100)...)
					c.sleep(2 * time.Second)
					c.member(broker).settings = nil
					c.restart(broker)
					c.awaitISR("t", isr...)
					must(t, c.moveTo(broker, from, "t", 0))
					c.awaitPlace(broker, "t", from)
					expectSame(t, c.read("t", 0, 0), sent)
				})
			})
		}
	}
}

// An old copy is not taken for the partition. Health points to it, and does not advise an unclean election.
func TestAnOldCopyInAnotherDirectoryIsReportedAndNotServed(t *testing.T) {
	inCluster(t, 1, 1, []string{twoDirectories}, func(c *cluster) {
		c.begin(1, 2)
		c.createOn([]int{2}, "t", map[string]string{"remote.storage.enable": "false"})
		c.batches("t", 0, 0, 100)
		from, to := c.directoriesOfT(2)
		c.stop(2)
		c.copyPartition(2, from+"/t-0", "/backup")
		c.begin(2)
		c.batches("t", 0, 100, 100)
		c.stop(2)
		c.copyPartition(2, "/backup", to+"/t-0")
		c.member(2).settings = []string{"log.dirs=" + to}
		c.begin(2)
		c.sleep(time.Minute)
		if p := c.partition("t"); p.Leader >= 0 {
			t.Errorf("a copy with half of the records leads: %+v", p)
		}
		_, health := c.get(1, view.PathHealth)
		if !strings.Contains(health, to+"/t-0") || strings.Contains(health, "unclean.leader.election.enable") {
			t.Errorf("health says: %s", health)
		}
	})
}
