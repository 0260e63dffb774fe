//go:build integration

package backup

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// besideOnlyReplica runs a scenario on three voters and broker 4, which has the only replica of t.
func besideOnlyReplica(t *testing.T, settings []string, body func(c *testbed.Cluster)) {
	t.Helper()
	inCluster(t, 3, settings, func(c *testbed.Cluster) {
		// The coordinators must not lose anything with broker 4.
		c.Must(testbed.InitProducerID(c.Client(kgo.TransactionalID("first"))))
		c.Begin(4)
		c.CreateOn([]int{4}, "t", map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		body(c)
	})
}

func loseDisks(c *testbed.Cluster, ids ...int) {
	c.Helper()
	c.Crash(machine.LoseNothing, ids...)
	c.Wipe(ids...)
	c.Begin(ids...)
}

// writeAndLose writes words that a restore point has, then one that none has, and loses the disks. It returns the
// offset of that last word.
func writeAndLose(c *testbed.Cluster, words string, ids ...int) (lost int64) {
	c.Helper()
	write(c, c.Client(), "t", 0, words)
	c.Sleep(2 * aPoint)
	onAllNodes(c, refuseBackup())
	write(c, c.Client(), "t", 0, "lost")
	lost = c.EndOf("t", 0) - 1
	loseDisks(c, ids...)
	onAllNodes(c)
	c.Sleep(2 * time.Second)
	return lost
}

// expectBack checks that t has the words, and that a new record gets an offset above a lost one.
func expectBack(c *testbed.Cluster, words string, lost int64) {
	c.Helper()
	c.Within(time.Minute, "t has a leader", func() bool { return c.LeaderOf("t", 0) > 0 })
	c.Sleep(time.Second)
	testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), words)
	record := &kgo.Record{Topic: "t", Value: []byte("new")}
	c.Produce(c.Client(), record)
	if record.Offset <= lost {
		c.Errorf("a new record has offset %d, and a lost one had %d", record.Offset, lost)
	}
	testbed.ExpectEqual(c.T, "records after a write", committed(c, "t", 0), words+" new")
}

func expectOffline(c *testbed.Cluster) {
	c.Helper()
	testbed.ExpectEqual(c.T, "leader", c.LeaderOf("t", 0), -1)
}

func healthText(c *testbed.Cluster) string {
	return fmt.Sprint(c.Inspect(c.Running()[0]).Health(c.Ctx()).Findings)
}

//suite:compat
func TestOnlyReplicaGetsItsBackupAfterALostDisk(t *testing.T) {
	besideOnlyReplica(t, []string{"firn.tier.gc.grace.ms=30000"}, func(c *testbed.Cluster) {
		lost := writeAndLose(c, "a b c", 4)
		c.Sleep(5 * time.Minute) // incomplete restore points must keep its objects beyond the grace period
		expectOffline(c)
		testbed.ExpectWords(c.T, healthText(c), "firn cluster elect-leaders t --unclean")
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c", lost)
		testbed.ExpectWords(c.T, healthText(c), "partitions_from_backup", "t-0 got the offsets [0, 3) back")

		lost = writeAndLose(c, "d e", 4) // now the backup follows remote segments and a gap
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c new d e", lost)

		c.Sleep(2 * time.Minute)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records after a restore", committed(c, "t", 0), "a b c new d e new")
	})
}

func TestAutomaticUncleanElectionTakesTheBackup(t *testing.T) {
	besideOnlyReplica(t, []string{"unclean.leader.election.enable=true"}, func(c *testbed.Cluster) {
		expectBack(c, "a b c", writeAndLose(c, "a b c", 4))
	})
}

func TestElectionTakesTheBackupAfterAllReplicasAreLost(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		c.Begin(4, 5)
		c.CreateOn([]int{4, 5}, "t", map[string]string{"remote.storage.enable": "true"})
		lost := writeAndLose(c, "a b c", 4, 5)
		expectOffline(c)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitISR("t", 4, 5)
		expectBack(c, "a b c", lost)
	})
}

func TestLaggingReplicaGetsTheBackupBeforeItLeads(t *testing.T) {
	t.Run("on request", func(t *testing.T) {
		electLaggingReplica(t, func(c *testbed.Cluster) { c.Must(c.Elect(kadm.ElectLiveReplica, "t")) })
	})
	t.Run("automatically", func(t *testing.T) {
		electLaggingReplica(t, func(c *testbed.Cluster) {
			c.Configure(1, "t", "unclean.leader.election.enable=true")
			c.Sleep(time.Second)
		})
	})
}

func electLaggingReplica(t *testing.T, elect func(*testbed.Cluster)) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		c.Begin(4, 5)
		c.CreateOn([]int{4, 5}, "t", map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		write(c, c.Client(), "t", 0, "a")
		c.Stop(5)
		c.Sleep(time.Minute)
		lost := writeAndLose(c, "b c", 4)
		c.Begin(5)
		c.Sleep(20 * time.Second)
		elect(c)
		testbed.ExpectEqual(c.T, "leader", c.LeaderOf("t", 0), 5)
		expectBack(c, "a b c", lost)
	})
}

func TestSingleNodeGetsTheBackupOfALostLogDirectory(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
		old, other := path.Join(machine.DataDir, "old"), path.Join(machine.DataDir, "other")
		c.Brokers = []string{testbed.Address(1)}
		c.Member(1).Settings = []string{"log.dirs=" + old + "," + other}
		c.Begin(1)
		if !c.Inspect(1).Image().Alone() {
			c.Fatal("the node is not standalone")
		}
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b c")
		c.Sleep(2 * aPoint)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "lost")
		c.Sleep(2 * time.Second) // the state database then has the end of the log
		c.Crash(machine.LoseNothing, 1)
		if files := c.Member(1).Disks.Files; !strings.Contains(fmt.Sprint(files.List(old)), "t-0") {
			old = other
		}
		c.Must(c.Member(1).Disks.Files.RemoveAll(old))
		c.Begin(1)
		c.Sleep(2 * time.Minute)
		expectOffline(c)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a b c", 3)
		c.Restart(1)
		testbed.ExpectEqual(c.T, "records after a restart", committed(c, "t", 0), "a b c new")
	})
}

func TestElectionWaitsForAnUnreachableStore(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		lost := writeAndLose(c, "a b c", 4)
		c.BreakBucket(new(objectstoretest.Refuse()))
		if err := c.Elect(kadm.ElectLiveReplica, "t"); err == nil {
			c.Error("the election has succeeded without the store")
		}
		c.Sleep(5 * time.Minute)
		expectOffline(c)
		testbed.ExpectWords(c.T, healthText(c), "until the records of the continuous backup are converted", "restore point")
		c.BreakBucket(nil)
		expectBack(c, "a b c", lost)
	})
}

func TestElectionContinuesAfterACrashDuringTheConversion(t *testing.T) {
	besideOnlyReplica(t, []string{"unclean.leader.election.enable=true"}, func(c *testbed.Cluster) {
		c.Configure(1, "t", "segment.bytes=1048576")
		var sent []*kgo.Record
		for first := range 4 { // one segment each
			sent = append(sent, testbed.Numbered("t", 0, first, 1, 600_000)...)
		}
		refuseSegments := objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()}
		onAllNodes(c, refuseSegments)
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for _, record := range sent {
			c.Produce(client, record)
		}
		c.Sleep(2 * aPoint)
		controller := c.Controller()
		onAllNodes(c)
		c.Members[4].Bucket.SetRules(refuseSegments)
		refuseSegments.When = objectstoretest.Times(2, 1<<30, testbed.SegmentPuts())
		c.Members[controller].Bucket.SetRules(refuseSegments)
		loseDisks(c, 4)
		c.Sleep(time.Minute)
		expectOffline(c)
		testbed.ExpectEqual(c.T, "remote end at the crash", c.TierOfT().End, 1)
		c.Crash(machine.LoseAllUnsynced, controller)
		c.Begin(controller)
		c.Within(time.Minute, "t has a leader", func() bool { return c.LeaderOf("t", 0) == 4 })
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, 4), sent)
	})
}

func TestElectionGivesOpenTransactionsTheirOutcome(t *testing.T) {
	for name, end := range map[string]kgo.TransactionEndTry{"commit": kgo.TryCommit, "abort": kgo.TryAbort} {
		t.Run(name, func(t *testing.T) {
			besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
				producer := c.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(5*time.Minute))
				c.Must(producer.BeginTransaction())
				write(c, producer, "t", 0, "open")
				lost := writeAndLose(c, "a b", 4)
				if err := c.Elect(kadm.ElectLiveReplica, "t"); err == nil {
					c.Error("the election has not waited for the transaction")
				}
				testbed.ExpectWords(c.T, healthText(c), "has not ended or timed out yet")
				c.Must(producer.EndTransaction(c.Ctx(), end))
				want := map[string]string{"commit": "open a b", "abort": "a b"}[name]
				expectBack(c, want, lost)
				c.Must(producer.BeginTransaction())
				write(c, producer, "t", 0, "next")
				c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
				c.Sleep(time.Second)
				testbed.ExpectEqual(c.T, "records after the next transaction", committed(c, "t", 0), want+" new next")
			})
		})
	}
}

func TestElectionTakesADamagedBackupAsFarAsItIsIntact(t *testing.T) {
	besideOnlyReplica(t, nil, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(2 * aPoint)
		lost := writeAndLose(c, "b", 4)
		all := objects(c, "records")
		key := all[len(all)-1]
		c.PutObject(key, contents(c, c.Bucket, key)[1:])
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		expectBack(c, "a", lost)
		testbed.ExpectWords(c.T, healthText(c), "the backup of the offsets [1, 2) is missing or corrupt")
	})
}

func TestErasureReachesRecordsThatAnElectionTakesFromTheBackup(t *testing.T) {
	settings := []string{"firn.backup.interval.ms=5000", "firn.tier.gc.grace.ms=30000"}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{4}, "t", map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		c.Produce(c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())),
			&kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte("secret")})
		write(c, c.Client(), "t", 0, "a b")
		c.Sleep(2 * aPoint)
		c.Members[4].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
		e := &erasing{Cluster: c}
		e.order()
		c.Sleep(aPoint)
		loseDisks(c, 4)
		c.Sleep(2 * time.Second)
		c.Must(c.Elect(kadm.ElectLiveReplica, "t"))
		c.Sleep(5 * time.Minute)
		e.expectNoCopy()
		expectBack(c, "a b", 2)
	})
}
