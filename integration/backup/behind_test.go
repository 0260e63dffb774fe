//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// besideStoppedFollower runs a scenario in which broker 4 leads t alone. The stopped broker 5 has only the record "a".
func besideStoppedFollower(t *testing.T, unclean string, body func(c *testbed.Cluster)) {
	inCluster(t, 3, []string{atLevel12}, func(c *testbed.Cluster) {
		c.Must(testbed.InitProducerID(c.Client(kgo.TransactionalID("first"))))
		c.Begin(4, 5)
		c.CreateOn([]int{4, 5}, "t", map[string]string{
			"remote.storage.enable": "true", "min.insync.replicas": "1", "unclean.leader.election.enable": unclean,
		})
		write(c, c.Client(), "t", 0, "a")
		c.Stop(5)
		c.AwaitISR("t", 4)
		body(c)
	})
}

// beginTransaction leaves a transaction open for longer than any election should take.
func beginTransaction(c *testbed.Cluster) *kgo.Client {
	producer := c.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	c.Must(producer.BeginTransaction())
	write(c, producer, "t", 0, "open")
	return producer
}

// stopLeader stops broker 4, whose disk is not known to be lost.
func stopLeader(c *testbed.Cluster) {
	c.Crash(machine.LoseNothing, 4)
	onAllNodes(c)
	c.Sleep(20 * time.Second)
}

func TestAutomaticElectionOfALaggingReplicaTakesTheBackup(t *testing.T) {
	besideStoppedFollower(t, "true", func(c *testbed.Cluster) {
		lost := writeBeyondTheBackup(c, "b c")
		stopLeader(c)
		c.Begin(5)
		expectBack(c, "a b c", lost)
		c.Begin(4)
		c.AwaitISR("t", 4, 5)
		testbed.ExpectEqual(c.T, "folders with the lost record", len(c.LostFolders(4)), 1)
	})
}

func TestAutomaticElectionOfALaggingReplicaEndsAnOngoingTransaction(t *testing.T) {
	besideStoppedFollower(t, "true", func(c *testbed.Cluster) {
		producer := beginTransaction(c)
		lost := writeBeyondTheBackup(c, "b c")
		stopLeader(c)
		c.Begin(5)
		c.Within(15*time.Second, "broker 5 leads", func() bool { return c.LeaderOf("t", 0) == 5 })
		expectBack(c, "a b c", lost)
		if err := producer.EndTransaction(c.Ctx(), kgo.TryCommit); err == nil {
			c.Error("the aborted transaction was committed")
		}
	})
}

func TestAutomaticElectionOfALaggingReplicaDoesNotWaitForTheStore(t *testing.T) {
	for name, fault := range map[string]objectstoretest.Fault{
		"refused": objectstoretest.Refuse(), "hanging": objectstoretest.Stall(),
	} {
		t.Run(name, func(t *testing.T) {
			besideStoppedFollower(t, "true", func(c *testbed.Cluster) {
				lost := writeBeyondTheBackup(c, "b c")
				stopLeader(c)
				c.BreakBucket(&fault)
				c.Begin(5)
				c.Within(30*time.Second, "broker 5 leads", func() bool { return c.LeaderOf("t", 0) == 5 })
				expectBack(c, "a", lost)
				testbed.ExpectWords(c.T, healthText(c), "partitions_from_backup", "did not wait")
			})
		})
	}
}

func TestLaggingReplicaGetsTheBackupBeyondAnOpenTransaction(t *testing.T) {
	besideStoppedFollower(t, "false", func(c *testbed.Cluster) {
		producer := beginTransaction(c)
		lost := writeBeyondTheBackup(c, "b c")
		stopLeader(c)
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Begin(5)
		c.Sleep(20 * time.Second)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a open b c", lost)
	})
}
