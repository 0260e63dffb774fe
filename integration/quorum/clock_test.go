//go:build integration

package quorum

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// set sets a node's wall clock, which was right, ahead or back.
func set(c *testbed.Cluster, id int, ahead time.Duration) { c.Members[id].Ahead.Store(int64(ahead)) }

// anyTimestamp makes a broker whose clock is behind accept the timestamps of clients.
const anyTimestamp = "log.message.timestamp.after.max.ms=9223372036854775807"

func TestClockOfLeaderSetsLogAppendTime(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"message.timestamp.type": "LogAppendTime"})
		set(c, 1, time.Hour)
		c.ProduceBatches("t", 0, 0, 1)
		if ahead := time.Until(c.Read("t", 0, 0)[0].Timestamp).Round(time.Hour); ahead != time.Hour {
			t.Errorf("the broker's clock is one hour ahead, and the timestamp %v", ahead)
		}
	})
}

// The clock of one node jumps ahead and that of another back, while clients work. Nobody is taken for dead, whatever is
// stored stays for its time, and new records reach the bucket in theirs.
//
//suite:compat
func TestClockStepsDoNotDisturbCluster(t *testing.T) {
	var history topicHistory
	settings := []string{"firn.tier.roll.ms=60000", "log.retention.ms=172800000", anyTimestamp}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"retention.ms": "172800000"}))
		sent := make([][]*kgo.Record, 3)
		produce := func() {
			for partition := range sent {
				sent[partition] = append(sent[partition], c.ProduceBatches("events", int32(partition), len(sent[partition]), 200)...)
			}
		}
		produce()
		before := ofTopic(c, "events")
		stop := administer(c, &history)
		c.Sleep(10 * time.Second)
		controller := c.Controller()
		others := c.Others(controller)
		for _, ahead := range []map[int]time.Duration{
			{controller: time.Hour, others[0]: -24 * time.Hour}, {controller: -24 * time.Hour, others[1]: time.Hour},
		} {
			for id, by := range ahead {
				set(c, id, by)
			}
			produce()
			for partition, records := range sent {
				c.Within(2*time.Minute, "new records are in the bucket", func() bool {
					return c.OffsetAt("events", int32(partition), testbed.LatestTiered) == int64(len(records)-1)
				})
			}
			c.Sleep(20 * time.Minute) // longer than anything waits for that has a session, a name or readers
		}
		stop()
		if after := ofTopic(c, "events"); after != before {
			t.Errorf("the topic was\n%s\nand is\n%s", before, after)
		}
		for partition, records := range sent {
			testbed.ExpectSame(t, c.Read("events", int32(partition), 0), records)
		}
		c.Agree()
	})
	history.check(t)
}

// ofTopic is who leads the partitions of a topic, and since when: a broker that was fenced has lost them.
func ofTopic(c *testbed.Cluster, name string) string {
	c.Helper()
	var lines []string
	for line := range strings.Lines(c.Agree()) {
		if strings.HasPrefix(line, "topic "+name+"-") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// randomChange is one that may follow any other.
func randomChange(random *rand.Rand) testbed.TopicChange {
	change := testbed.TopicChange{
		Kind:  []testbed.TopicChangeKind{testbed.CreateTopic, testbed.CreateTopic, testbed.DeleteTopic, testbed.GrowTopic, testbed.AlterTopic}[random.IntN(5)],
		Value: fmt.Sprint(1_000_000 + random.IntN(1_000_000)),
	}
	switch change.Kind {
	case testbed.CreateTopic:
		change.Partitions = 1
	case testbed.GrowTopic:
		change.Partitions = 1 + random.IntN(4)
	}
	return change
}

// administer has an operator at each node change a few topics until stop.
func administer(c *testbed.Cluster, history *topicHistory) (stop func()) {
	c.Helper()
	var working sync.WaitGroup
	var stopped atomic.Bool
	for _, id := range c.Running() {
		o, random := c.Operator(id), rand.New(rand.NewPCG(c.Seed, uint64(id)))
		working.Go(func() {
			defer o.Client.Close()
			for !stopped.Load() {
				change := randomChange(random)
				change.Topic = []string{"a", "b", "c"}[random.IntN(3)]
				history.do(id, change, func() testbed.TopicOutcome { return o.Change(change) })
				time.Sleep(time.Duration(random.IntN(40)) * time.Second)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		working.Wait()
	}
	c.Cleanup(stop)
	return stop
}
