//go:build integration

package integration

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// Two of three voters are lost, with replicated topics and moves under way. What is left of each partition goes on, the
// report names the one that may lack records, and new nodes get their replicas.
func TestARecoveryWithReplicasAndMovesUnderWay(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4)
		sent := map[string][]*kgo.Record{}
		for topic, on := range map[string][]int{"whole": {1, 3, 4}, "behind": {1, 4}, "to-lost": {3}, "from-lost": {1, 3}} {
			c.CreateOn(on, topic, map[string]string{"remote.storage.enable": "false"})
			sent[topic] = c.ProduceBatches(topic, 0, 0, 100)
		}
		c.Stop(4)
		c.ProduceBatches("behind", 0, 100, 20)
		sent["whole"] = append(sent["whole"], c.ProduceBatches("whole", 0, 100, 20)...)
		c.MoveReplicas("from-lost", 0, 4, 3)
		c.Crash(machine.LoseSome, 2)
		c.MoveReplicas("to-lost", 0, 2)
		c.Sleep(2 * time.Second) // what followers have is flushed
		c.Crash(machine.LoseSome, 1, 3)
		c.Wipe(1, 2)

		report := testbed.Try(c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).OrFail(t)
		if got := fmt.Sprint(report.Behind, report.Moved); got != "[{behind 0 [4] false}] []" {
			t.Errorf("behind and moved are %s", got)
		}
		c.Begin(3, 4)
		c.Brokers = []string{testbed.Address(3)}
		c.AwaitISR("to-lost", 3)
		c.AwaitISR("from-lost", 3, 4)
		c.AwaitISR("whole", 3, 4)
		for topic, records := range sent {
			testbed.ExpectSame(t, c.Read(topic, 0, 0), records)
		}
		c.Begin(1, 2)
		c.AwaitVoters(1, 2, 3)
		c.Within(time.Minute, "topics have their replicas again", func() bool {
			return len(c.Partition("whole").ISR) == 3 && len(c.Partition("behind").ISR) == 2
		})
		if moves := underWay(c, 3); len(moves) > 0 {
			t.Errorf("moves are left: %+v", moves)
		}
	})
}

// removals counts how often nodes say that they take a server out of the metadata quorum.
type removals struct{ atomic.Int32 }

func (r *removals) Write(line []byte) (int, error) {
	r.Add(int32(bytes.Count(line, []byte("change=remove"))))
	return len(line), nil
}

// A voter is back with an empty disk before the leader has missed it.
func TestAWipedVoterIsReplacedOnce(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		var removed removals
		c.Logs = io.MultiWriter(c.Logs, &removed)
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		wiped := c.Others(c.Controller())[0]
		c.Crash(machine.LoseNothing, wiped)
		c.Wipe(wiped)
		c.Begin(wiped)
		c.Sleep(10 * time.Second)
		c.AwaitVoters(1, 2, 3)
		if removed.Load() != 1 {
			t.Errorf("it is taken out %d times", removed.Load())
		}
	})
}

// All disks of a cluster are lost. One node is restored, the others join it, and each partition has three replicas again
// although no byte of its history has gone from one broker to another.
func TestReplicasOfARestoredClusterCopyNoHistory(t *testing.T) {
	const copied = "replicationbytesin_total"
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=30000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		createReplicated(c, "t", 1, "remote.storage.enable=true", "internal.segment.bytes=20000", "retention.ms=-1")
		sent := c.ProduceBatches("t", 0, 0, 1000)
		history := total(c, copied)
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)

		next := endOf(t, c.Restore(1, firn.RestoreOptions{}), "t").NextOffset
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		c.AwaitInSync("t")
		if again := total(c, copied); again != 0 || history == 0 {
			t.Errorf("brokers have copied %v bytes; for the same records %v at first", again, history)
		}
		sent = slices.Concat(sent, c.ProduceBatches("t", 0, 1000, 20))
		testbed.ExpectEqual(t, "first new offset", sent[1000].Offset, next)
		if more := total(c, copied); more == 0 || more > history/10 {
			t.Errorf("brokers have copied %v bytes of new records", more)
		}
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Within(time.Minute, "another node leads", func() bool { return c.LeaderOf("t", 0) > 1 })
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}
