package integration

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A cluster is founded anew by one node that is restored, whichever it is of the voters, and all may start at once. On a
// node that does not vote it is refused: the voters would begin a cluster of their own beside it.
func TestRestoreOfOneNodeFormsNewCluster(t *testing.T) {
	testbed.InCluster(t, 3, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := c.ProduceBatches("events", 0, 0, 300)
		c.Sleep(3 * time.Minute)
		lost := c.ClusterID()
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)

		c.RejectsRestore(4, firn.RestoreOptions{}, "4@HOST:PORT in controller.quorum.voters")
		restored := c.Restore(3, firn.RestoreOptions{}).Topics[0].Partitions[0].End
		if restored == 0 {
			t.Fatal("no record comes back")
		}
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, restored), sent[:restored])
		c.Create(2, "new")

		c.Stop(1, 2, 3)
		c.RejectsRestore(1, firn.RestoreOptions{Cluster: lost, Topics: []string{"events"}}, "a cluster of several nodes")
		c.Begin(1, 2, 3)
	})
}

func TestRestoreConvertsRecordsThatOnlyTheBackupHas(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, map[string]string{"remote.storage.enable": "true"})
		sent := c.ProduceBatches("events", 0, 0, 50)
		c.Sleep(20 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)

		if backup := c.Restore(1, firn.RestoreOptions{}).Backup; backup == nil || !backup.Exact || backup.Bytes == 0 {
			c.Fatalf("the backup is %+v", backup)
		}
		c.Begin(1)
		testbed.ExpectSame(c.T, c.ReadAll("events", 0), sent)
	})
}
