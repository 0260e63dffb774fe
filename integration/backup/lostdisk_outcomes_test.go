//go:build integration

package backup

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// The producer has no KIP-890, like librdkafka, so its transactions share an epoch.
func TestElectionDoesNotCommitAnAbortedTransaction(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		producer := c.Client(kgo.TransactionalID("old"), kgo.MaxVersions(kversion.V3_5_0()))
		write(c, c.Client(), "t", 0, "a")
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "aborted")
		c.Sleep(2 * aPoint)
		onAllNodes(c, refuseBackup()) // the rest happens between two restore points
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "lost")
		lost := c.EndOf("t", 0) - 1
		loseDisks(c, 4)
		onAllNodes(c)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		t.Log("commit:", producer.EndTransaction(ctx, kgo.TryCommit))
		c.Sleep(2 * time.Second)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a", lost)
	})
}

// electAfterTwoCommits loses a commit marker. The restore point has all records of that transaction, whose commit was
// acknowledged and is visible in u.
func electAfterTwoCommits(c *testbed.Cluster, options ...kgo.Opt) (lost int64) {
	c.CreateOn([]int{1, 2, 3}, "u", nil)
	producer := c.Client(append(options, kgo.TransactionalID("busy"))...)
	write(c, c.Client(), "t", 0, "a")
	c.Must(producer.BeginTransaction())
	write(c, producer, "t", 0, "debit")
	write(c, producer, "u", 0, "credit")
	c.Sleep(2 * aPoint)
	onAllNodes(c, refuseBackup()) // the rest happens between two restore points
	c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
	c.Must(producer.BeginTransaction())
	write(c, producer, "u", 0, "next")
	c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
	lost = c.EndOf("t", 0) - 1
	loseDisks(c, 4)
	onAllNodes(c)
	c.Sleep(2 * time.Second)
	c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
	testbed.ExpectEqual(c.T, "records of u", committed(c, "u", 0), "credit next")
	return lost
}

func TestElectionDoesNotAbortACommittedTransaction(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"KIP-890": kversion.Stable(), "older": kversion.V3_5_0()} {
		t.Run(name, func(t *testing.T) {
			besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
				expectBack(c, "a debit", electAfterTwoCommits(c, kgo.MaxVersions(versions)))
				if text := healthText(c); strings.Contains(text, "unknown outcome") {
					c.Errorf("health reports %s", text)
				}
			})
		})
	}
}

// atLevel12 starts a cluster whose restore points do not say how far __transaction_state had come, and whose dedicated
// controllers hold their own elections.
const atLevel12 = "firn.initial.version=12"

func TestElectionNamesATransactionOfUnknownOutcome(t *testing.T) {
	besideOnlyReplica(t, []string{atLevel12}, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		for id := 1; id <= 3; id++ { // only a node that starts later writes there
			c.Stop(id)
			c.Begin(id)
			c.Sleep(10 * time.Second)
		}
		electAfterTwoCommits(c)
		_, warnings := logs.Take()
		testbed.ExpectWords(c.T, fmt.Sprint(warnings), "aborting a transaction of unknown outcome")
		testbed.ExpectWords(c.T, healthText(c), "aborted 1 transaction that may be committed",
			"unknown outcome: producer ", " at offset 1")
	})
}

// The commit marker cannot reach broker 4 before the restore point. By the time of the election, the coordinator knows
// only a later transaction, and incomplete restore points have replaced that one for longer than the grace period.
//
//suite:compat
func TestElectionKeepsACommitFromBeforeTheRestorePoint(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"KIP-890": kversion.Stable(), "older": kversion.V3_5_0()} {
		for _, wait := range []time.Duration{2 * time.Second, 5 * time.Minute} {
			t.Run(fmt.Sprint(name, " after ", wait), func(t *testing.T) {
				besideOnlyReplica(t, []string{"firn.tier.gc.grace.ms=30000"}, func(c *testbed.Cluster) {
					c.CreateOn([]int{1, 2, 3}, "u", nil)
					producer := c.Client(kgo.TransactionalID("busy"), kgo.MaxVersions(versions))
					c.Must(producer.BeginTransaction())
					write(c, producer, "t", 0, "debit")
					c.Firewall.Block(testbed.Address(4), true)
					c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
					c.Sleep(aPoint)
					testbed.ExpectEqual(c.T, "end before the marker", c.EndOf("t", 0), 1)
					onAllNodes(c, refuseBackup())
					c.Firewall.Block(testbed.Address(4), false)
					c.Must(producer.BeginTransaction())
					write(c, producer, "u", 0, "next")
					c.Must(producer.EndTransaction(c.Ctx(), kgo.TryAbort))
					loseDisks(c, 4)
					onAllNodes(c)
					c.Sleep(wait)
					c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
					expectBack(c, "debit", 1)
				})
			})
		}
	}
}

// The machine never returns, so the operator gives the partition to another broker.
func TestElectionOnAnotherBrokerKeepsTheBackupAndReusesNoOffset(t *testing.T) {
	for _, open := range []bool{false, true} {
		t.Run(fmt.Sprint("open transaction ", open), func(t *testing.T) {
			besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
				write(c, c.Client(), "t", 0, "a")
				if open {
					producer := c.Client(kgo.TransactionalID("open"))
					c.Must(producer.BeginTransaction())
					write(c, producer, "t", 0, "open")
				}
				write(c, c.Client(), "t", 0, "b c")
				c.Sleep(2 * aPoint)
				onAllNodes(c, refuseBackup())
				write(c, c.Client(), "t", 0, "lost")
				lost := c.EndOf("t", 0) - 1
				c.Crash(machine.LoseNothing, 4)
				onAllNodes(c)
				c.Sleep(2 * time.Minute)
				c.MoveReplicas("t", 0, 1)
				c.Sleep(5 * time.Second)
				c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
				expectBack(c, "a b c", lost)
			})
		})
	}
}

func TestAutomaticElectionOnAnotherBrokerTakesTheBackup(t *testing.T) {
	besideOnlyReplica(t, []string{"unclean.leader.election.enable=true"}, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(2 * aPoint)
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(2 * time.Minute)
		c.MoveReplicas("t", 0, 1)
		expectBack(c, "a b c", 3)
	})
}

// Broker 5 has copied records after the restore point, at the offset where a conversion would abort a transaction.
func TestElectionOfANewReplicaThatIsAheadOfTheBackup(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		c.Begin(5, 6)
		c.Stop(6) // so the reassignment does not finish
		producer := c.Client(kgo.TransactionalID("open"))
		write(c, c.Client(), "t", 0, "a")
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "open")
		write(c, c.Client(), "t", 0, "b")
		c.Sleep(2 * aPoint)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "x y z")
		c.MoveReplicas("t", 0, 5, 6)
		c.AwaitISR("t", 4, 5)
		c.Stop(5)
		c.AwaitISR("t", 4)
		c.Crash(machine.LoseNothing, 4)
		onAllNodes(c)
		c.Begin(5)
		c.Sleep(2 * time.Minute)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b x y z", 5)
	})
}

func TestSingleNodeGetsTheBackupOfALostLogDirectoryWithAnOpenTransaction(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
		old, other := path.Join(machine.DataDir, "old"), path.Join(machine.DataDir, "other")
		c.Brokers = []string{testbed.Address(1)}
		c.Member(1).Settings = []string{"log.dirs=" + old + "," + other}
		c.Begin(1)
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c")
		producer := c.Client(kgo.TransactionalID("open"))
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "open")
		c.Sleep(2 * aPoint)
		c.Crash(machine.LoseNothing, 1)
		if files := c.Member(1).Disks.Files; !strings.Contains(fmt.Sprint(files.List(old)), "t-0") {
			old = other
		}
		t.Log(c.Member(1).Disks.Files.List(old))
		c.Must(c.Member(1).Disks.Files.RemoveAll(old))
		c.Begin(1)
		c.Sleep(2 * time.Minute)
		// As `firn cluster elect-leaders --unclean --all` does.
		t.Log(c.Admin().ElectLeaders(c.Ctx(), kadm.ElectLiveReplica, nil))
		c.Sleep(20 * time.Minute)
		if c.LeaderOf("t", 0) < 0 {
			c.Fatalf("t is still offline: %s", c.Findings(1))
		}
		expectBack(c, "a b c", 3)
	})
}

// besideDedicatedController loses the only replica of t, with an open transaction, and waits for an automatic election.
// The controller has no listener for brokers, so its file does not name one.
func besideDedicatedController(t *testing.T, settings []string, body func(c *testbed.Cluster, lost int64)) {
	settings = append(settings, "firn.backup.interval.ms=5000", "unclean.leader.election.enable=true")
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3)
		for id := 2; id <= 4; id++ {
			c.Member(id).Settings = []string{
				"listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT", "inter.broker.listener.name=INTERNAL",
				"listeners=INTERNAL://" + testbed.Address(id), "advertised.listeners=INTERNAL://" + testbed.Address(id),
			}
		}
		c.Begin(1, 2, 3)
		producer := c.Client(kgo.TransactionalID("open"))
		c.Must(testbed.InitProducerID(producer))
		c.Begin(4)
		c.CreateOn([]int{4}, "t", nil)
		c.Must(producer.BeginTransaction())
		write(c, producer, "t", 0, "open")
		lost := writeAndLose(c, "a b", 4)
		c.Sleep(10 * time.Minute)
		body(c, lost)
	})
}

func TestAutomaticElectionOnADedicatedControllerEndsOpenTransactions(t *testing.T) {
	besideDedicatedController(t, nil, func(c *testbed.Cluster, lost int64) {
		if c.LeaderOf("t", 0) < 0 {
			c.Fatalf("t is still offline: %s", c.Findings(2))
		}
		expectBack(c, "a b", lost)
	})
}

//suite:compat
func TestHealthNamesTheCommandThatFinishesTheElectionOfADedicatedController(t *testing.T) {
	besideDedicatedController(t, []string{atLevel12}, func(c *testbed.Cluster, lost int64) {
		testbed.ExpectWords(c.T, fmt.Sprint(c.Findings(2)), "`firn cluster elect-leaders t --unclean`")
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b", lost)
	})
}

func deleteFolderOfOnlyReplica(c *testbed.Cluster) {
	write(c, c.Client(), "t", 0, "a b c")
	c.Sleep(2 * aPoint)
	folder := c.FolderOf(4, "t", 0)
	c.Stop(4)
	c.Must(c.Member(4).Disks.Files.RemoveAll(folder))
	c.Begin(4)
	c.Sleep(time.Minute)
}

func TestAnotherBrokerGetsTheBackupOfADeletedFolder(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		deleteFolderOfOnlyReplica(c)
		c.Stop(4)
		c.Sleep(time.Minute)
		c.MoveReplicas("t", 0, 1)
		c.Sleep(5 * time.Second)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c", 2)
	})
}
