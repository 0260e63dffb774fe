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
	"github.com/firnlog/firn/internal/kafka"
)

// Two of three voters are lost, with replicated topics and moves under way. What is left of each partition goes on, the
// report names the one that may lack records, and new nodes get their replicas.
func TestARecoveryWithReplicasAndMovesUnderWay(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3, 4)
		sent := map[string][]*kgo.Record{}
		for topic, on := range map[string][]int{"whole": {1, 3, 4}, "behind": {1, 4}, "to-lost": {3}, "from-lost": {1, 3}} {
			c.createOn(on, topic, map[string]string{"remote.storage.enable": "false"})
			sent[topic] = c.batches(topic, 0, 0, 100)
		}
		c.stop(4)
		c.batches("behind", 0, 100, 20)
		sent["whole"] = append(sent["whole"], c.batches("whole", 0, 100, 20)...)
		c.moveReplicas("from-lost", 0, 4, 3)
		c.crash(loseSome, 2)
		c.moveReplicas("to-lost", 0, 2)
		c.sleep(2 * time.Second) // what followers have is flushed
		c.crash(loseSome, 1, 3)
		c.wipe(1, 2)

		report := try(c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 2}})).orFail(t)
		if got := fmt.Sprint(report.Behind, report.Moved); got != "[{behind 0 [4] false}] []" {
			t.Errorf("behind and moved are %s", got)
		}
		c.begin(3, 4)
		c.bubble.brokers = []string{address(3)}
		c.awaitISR("to-lost", 3)
		c.awaitISR("from-lost", 3, 4)
		c.awaitISR("whole", 3, 4)
		for topic, records := range sent {
			expectSame(t, c.read(topic, 0, 0), records)
		}
		c.begin(1, 2)
		c.voting(1, 2, 3)
		c.within(time.Minute, "topics have their replicas again", func() bool {
			return len(c.partition("whole").ISR) == 3 && len(c.partition("behind").ISR) == 2
		})
		if moves := c.underWay(3); len(moves) > 0 {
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
	inCluster(t, 1, 3, nil, func(c *cluster) {
		var removed removals
		c.says = io.MultiWriter(c.says, &removed)
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		wiped := c.others(c.controller())[0]
		c.crash(loseNothing, wiped)
		c.wipe(wiped)
		c.begin(wiped)
		c.sleep(10 * time.Second)
		c.voting(1, 2, 3)
		if removed.Load() != 1 {
			t.Errorf("it is taken out %d times", removed.Load())
		}
	})
}

// All disks of a cluster are lost. One node is restored, the others join it, and each partition has three replicas again
// although no byte of its history has gone from one broker to another.
func TestReplicasOfARestoredClusterCopyNoHistory(t *testing.T) {
	const copied = "replicationbytesin_total"
	inCluster(t, 1, 3, []string{"firn.tier.roll.ms=30000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createReplicated("t", 1, "remote.storage.enable=true", "internal.segment.bytes=20000", "retention.ms=-1")
		sent := c.batches("t", 0, 0, 1000)
		history := c.total(copied)
		c.sleep(3 * time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)

		next := endOf(t, c.restore(1, firn.RestoreOptions{}), "t").NextOffset
		c.begin(1, 2, 3)
		c.voting(1, 2, 3)
		c.inSync("t")
		if again := c.total(copied); again != 0 || history == 0 {
			t.Errorf("brokers have copied %v bytes; for the same records %v at first", again, history)
		}
		sent = slices.Concat(sent, c.batches("t", 0, 1000, 20))
		expectEqual(t, "first new offset", sent[1000].Offset, next)
		if more := c.total(copied); more == 0 || more > history/10 {
			t.Errorf("brokers have copied %v bytes of new records", more)
		}
		c.crash(loseAllUnsynced, 1)
		c.within(time.Minute, "another node leads", func() bool { return c.leaderOf("t", 0) > 1 })
		expectSame(t, c.everything("t", 0), sent)
	})
}
