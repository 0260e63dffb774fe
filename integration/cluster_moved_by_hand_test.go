//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

// copyPartition copies the directory of partition t-0 on a stopped broker.
func copyPartition(c *testbed.Cluster, broker int, from, to string) {
	c.Helper()
	files := c.Members[broker].Disks.Files
	c.Must(vfs.MkdirAllDurable(files, to))
	for _, name := range testbed.Try(files.List(from)).OrFail(c.T) {
		c.Must(vfs.WriteFileAtomic(files, to+"/"+name, testbed.Try(vfs.ReadFile(files, from+"/"+name)).OrFail(c.T)))
	}
}

// directoriesOfT returns the log directory that has t-0 on a broker, and the other one.
func directoriesOfT(c *testbed.Cluster, broker int) (in, other string) {
	if dir, _ := placeOf(c, broker, "t"); dir == testbed.FirstDirectory {
		return testbed.FirstDirectory, testbed.SecondDirectory
	}
	return testbed.SecondDirectory, testbed.FirstDirectory
}

// A partition directory that is moved to another log directory of a stopped broker is served there, as in Kafka, also
// if the old log directory is gone. The metadata follows, so that it can be moved back.
func TestAPartitionMovedByHandIsServedWhereItIs(t *testing.T) {
	for _, replicas := range [][]int{{1}, {2}, {2, 1}} {
		for _, removed := range []bool{false, true} {
			t.Run(fmt.Sprintf("replicas %v, old directory removed %t", replicas, removed), func(t *testing.T) {
				testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
					broker, isr := replicas[0], []int32{int32(replicas[0])}
					if len(replicas) > 1 {
						isr = []int32{1, 2}
					}
					c.Begin([]int{1, 2}[:broker]...)
					c.CreateOn(replicas, "t", map[string]string{"remote.storage.enable": "false", "file.delete.delay.ms": "0"})
					sent := c.ProduceBatches("t", 0, 0, 100)
					from, to := directoriesOfT(c, broker)
					c.Stop(broker)
					copyPartition(c, broker, from+"/t-0", to+"/t-0")
					testbed.Must(t, c.Members[broker].Disks.Files.RemoveAll(from+"/t-0"))
					if removed {
						c.Member(broker).Settings = []string{"log.dirs=" + to}
					}
					c.Begin(broker)
					awaitPlace(c, broker, "t", to)
					c.AwaitISR("t", isr...)
					sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
					c.Sleep(2 * time.Second)
					c.Member(broker).Settings = nil
					c.Restart(broker)
					c.AwaitISR("t", isr...)
					testbed.Must(t, moveTo(c, broker, from, "t", 0))
					awaitPlace(c, broker, "t", from)
					testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
				})
			})
		}
	}
}

// An old copy is not taken for the partition. Health points to it, and does not advise an unclean election.
func TestAnOldCopyInAnotherDirectoryIsReportedAndNotServed(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{testbed.TwoDirectories}, func(c *testbed.Cluster) {
		c.Begin(1, 2)
		c.CreateOn([]int{2}, "t", map[string]string{"remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 100)
		from, to := directoriesOfT(c, 2)
		c.Stop(2)
		copyPartition(c, 2, from+"/t-0", "/backup")
		c.Begin(2)
		c.ProduceBatches("t", 0, 100, 100)
		c.Stop(2)
		copyPartition(c, 2, "/backup", to+"/t-0")
		c.Member(2).Settings = []string{"log.dirs=" + to}
		c.Begin(2)
		c.Sleep(time.Minute)
		if p := c.Partition("t"); p.Leader >= 0 {
			t.Errorf("a copy with half of the records leads: %+v", p)
		}
		_, health := c.Get(1, view.PathHealth)
		if !strings.Contains(health, to+"/t-0") || strings.Contains(health, "unclean.leader.election.enable") {
			t.Errorf("health says: %s", health)
		}
	})
}
