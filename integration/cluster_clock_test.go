//go:build integration

package integration

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// set sets a node's wall clock, which was right, ahead or back.
func (c *cluster) set(id int, ahead time.Duration) { c.members[id].ahead.Store(int64(ahead)) }

// anyTimestamp makes a broker whose clock is behind accept the timestamps of clients.
const anyTimestamp = "log.message.timestamp.after.max.ms=9223372036854775807"

func TestLogAppendTimeIsTheWallClockOfTheLeader(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, map[string]string{"message.timestamp.type": "LogAppendTime"})
		c.set(1, time.Hour)
		c.batches("t", 0, 0, 1)
		if ahead := time.Until(c.read("t", 0, 0)[0].Timestamp).Round(time.Hour); ahead != time.Hour {
			t.Errorf("the broker's clock is one hour ahead, and the timestamp %v", ahead)
		}
	})
}

// The clock of one node jumps ahead and that of another back, while clients work. Nobody is taken for dead, whatever is
// stored stays for its time, and new records reach the bucket in theirs.
func TestClocksAreSet(t *testing.T) {
	var history topicHistory
	settings := []string{"firn.tier.roll.ms=60000", "log.retention.ms=172800000", anyTimestamp}
	inCluster(t, 1, 3, settings, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 3, tiered(map[string]string{"retention.ms": "172800000"}))
		sent := make([][]*kgo.Record, 3)
		produce := func() {
			for partition := range sent {
				sent[partition] = append(sent[partition], c.batches("events", int32(partition), len(sent[partition]), 200)...)
			}
		}
		produce()
		before := c.ofTopic("events")
		stop := c.administer(&history)
		c.sleep(10 * time.Second)
		controller := c.controller()
		others := c.others(controller)
		for _, ahead := range []map[int]time.Duration{
			{controller: time.Hour, others[0]: -24 * time.Hour}, {controller: -24 * time.Hour, others[1]: time.Hour},
		} {
			for id, by := range ahead {
				c.set(id, by)
			}
			produce()
			for partition, records := range sent {
				c.within(2*time.Minute, "new records are in the bucket", func() bool {
					return c.offsetAt("events", int32(partition), latestTiered) == int64(len(records)-1)
				})
			}
			c.sleep(20 * time.Minute) // longer than anything waits for that has a session, a name or readers
		}
		stop()
		if after := c.ofTopic("events"); after != before {
			t.Errorf("the topic was\n%s\nand is\n%s", before, after)
		}
		for partition, records := range sent {
			expectSame(t, c.read("events", int32(partition), 0), records)
		}
		c.agree()
	})
	history.check(t)
}

// ofTopic is who leads the partitions of a topic, and since when: a broker that was fenced has lost them.
func (c *cluster) ofTopic(name string) string {
	c.t.Helper()
	var lines []string
	for line := range strings.Lines(c.agree()) {
		if strings.HasPrefix(line, "topic "+name+"-") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// administer has an operator at each node change a few topics until stop.
func (c *cluster) administer(history *topicHistory) (stop func()) {
	c.t.Helper()
	var working sync.WaitGroup
	var stopped atomic.Bool
	for _, id := range c.running() {
		o, random := c.operator(id), rand.New(rand.NewPCG(c.seed, uint64(id)))
		working.Go(func() {
			defer o.client.Close()
			for !stopped.Load() {
				change := randomChange(random)
				change.topic = []string{"a", "b", "c"}[random.IntN(3)]
				history.do(id, change, func() topicOutcome { return o.change(change) })
				time.Sleep(time.Duration(random.IntN(40)) * time.Second)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		working.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}
