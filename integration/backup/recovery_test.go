//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// besideOneVoter runs a scenario on the voter 1 and the broker 4, with one tiered topic for each list of replicas.
func besideOneVoter(t *testing.T, topics map[string][]int, body func(c *testbed.Cluster)) {
	testbed.InCluster(t, 1, 0, []string{"firn.backup.interval.ms=5000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		for name, replicas := range topics {
			c.CreateOn(replicas, name, map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"})
		}
		c.Sleep(aPoint)
		body(c)
	})
}

func foundEnds(report *firn.RecoverReport) string {
	ends := map[string]int64{}
	for _, found := range report.Found {
		ends[found.Topic] = found.End
	}
	return fmt.Sprint(ends)
}

func TestQuorumRecoveryTakesTheStableRecordsOfTheBackup(t *testing.T) {
	besideOneVoter(t, map[string][]int{"gone": {1}, "behind": {1, 4}}, func(c *testbed.Cluster) {
		write(c, c.Client(), "behind", 0, "x")
		c.Sleep(aPoint)
		c.Stop(4)
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "behind", 0, "y z")
		aborting, open := c.Client(kgo.TransactionalID("aborting")), c.Client(kgo.TransactionalID("open"))
		c.Must(aborting.BeginTransaction(), open.BeginTransaction())
		write(c, c.Client(), "gone", 0, "a")
		write(c, aborting, "gone", 0, "aborted")
		write(c, c.Client(), "gone", 0, "b")
		write(c, open, "gone", 0, "open")
		c.Must(aborting.EndTransaction(c.Ctx(), kgo.TryAbort)) // its marker lies above the last stable offset
		write(c, c.Client(), "gone", 0, "unstable")
		c.Sleep(aPoint)
		c.Crash(machine.LoseAllUnsynced, 1)

		c.Voters = []int{4}
		dry := testbed.Try(c.Recover(4, firn.RecoverOptions{Lost: []kafka.BrokerID{1}})).OrFail(c.T)
		testbed.ExpectWords(c.T, fmt.Sprint(dry.Warnings), "without a surviving in-sync replica (2)")
		testbed.ExpectEqual(c.T, "segments after the dry run", len(c.Segments()), 0)
		testbed.ExpectEqual(c.T, "remote ends", foundEnds(c.RecoverNode4()), "map[behind:3 gone:3]")
		c.Sleep(time.Minute)
		want := map[string]string{"gone": "a b new", "behind": "x y z new"}
		for topic, words := range want {
			write(c, c.Client(), topic, 0, "new")
			testbed.ExpectEqual(c.T, topic, committed(c, topic, 0), words)
		}

		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		expectExact(c, c.Restore(4, firn.RestoreOptions{}))
		c.Begin(4)
		for topic, words := range want {
			testbed.ExpectEqual(c.T, topic+" after a restore", committed(c, topic, 0), words)
		}
	})
}

func TestQuorumRecoveryTakesADamagedBackupAsFarAsItIsIntact(t *testing.T) {
	besideOneVoter(t, map[string][]int{"gone": {1}, "in-sync": {1, 4}}, func(c *testbed.Cluster) {
		for _, word := range []string{"a", "b", "c"} {
			write(c, c.Client(), "gone", 0, word)
			c.Sleep(aPoint)
		}
		write(c, c.Client(), "in-sync", 0, "x")
		c.Sleep(aPoint)
		c.Crash(machine.LoseNothing, 1, 4)
		key := objects(c, "records")[1]
		c.PutObject(key, contents(c, c.Bucket, key)[1:])
		report := c.RecoverNode4()
		testbed.ExpectWords(c.T, fmt.Sprint(report.Damaged), key)
		testbed.ExpectEqual(c.T, "remote ends", foundEnds(report), "map[gone:1]")
		c.Sleep(time.Minute)
		testbed.ExpectEqual(c.T, "records", committed(c, "gone", 0), "a")
	})
}

// Only the restore point shows that the leader has continued without the survivor.
func TestQuorumRecoveryTakesTheBackupIfTheSurvivorLeftTheISRAfterTheCheckpoint(t *testing.T) {
	besideOneVoter(t, map[string][]int{"t": {1, 4}}, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.Crash(machine.LoseNothing, 4)
		write(c, c.Client(), "t", 0, "b c")
		c.Sleep(aPoint)
		c.Crash(machine.LoseNothing, 1)
		testbed.ExpectEqual(c.T, "partitions that are behind", len(c.RecoverNode4().Behind), 1)
		c.Sleep(time.Minute)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
	})
}

func TestQuorumRecoveryKeepsWhatAnOutdatedSurvivorHasBeyondTheBackup(t *testing.T) {
	besideOneVoter(t, map[string][]int{"t": {1, 4}}, func(c *testbed.Cluster) {
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		write(c, c.Client(), "t", 0, "b")
		c.Crash(machine.LoseNothing, 4)
		c.Sleep(2 * time.Minute)
		onAllNodes(c)
		c.Crash(machine.LoseNothing, 1)
		testbed.ExpectEqual(c.T, "remote ends", foundEnds(c.RecoverNode4()), "map[t:1]")
		c.Sleep(time.Minute)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
	})
}
