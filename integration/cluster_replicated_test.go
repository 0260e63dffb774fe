package integration

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// inReplicated plays a scenario with three nodes that run and copy each partition from each other.
func inReplicated(t *testing.T, seed uint64, body func(c *testbed.Cluster)) {
	t.Helper()
	testbed.InCluster(t, seed, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		body(c)
	})
}

// createReplicated creates a topic with three replicas, of which two must have what is acknowledged.
func createReplicated(c *testbed.Cluster, name string, partitions int32, settings ...string) {
	c.Helper()
	values := map[string]*string{}
	for _, setting := range append(settings, "min.insync.replicas=2") {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	created := testbed.Try(c.Admin().CreateTopics(c.Ctx(), partitions, 3, values, name)).OrFail(c.T)
	c.Must(created.Error())
}

// expectSameLogs checks that all replicas come to have the same bytes. What is in the bucket some may lack.
func expectSameLogs(c *testbed.Cluster, topic string, partitions int32) {
	c.Helper()
	c.AwaitInSync(topic)
	for partition := range partitions {
		c.Within(time.Minute, fmt.Sprintf("all replicas of %s-%d are the same", topic, partition), func() bool {
			logs := [][]byte{c.LogOf(1, topic, partition), c.LogOf(2, topic, partition), c.LogOf(3, topic, partition)}
			slices.SortFunc(logs, func(a, b []byte) int { return len(a) - len(b) })
			return len(logs[0]) > 0 && bytes.HasSuffix(logs[1], logs[0]) && bytes.HasSuffix(logs[2], logs[1])
		})
	}
}

// load is a stream of records to one partition for as long as a scenario wants.
type load struct {
	*stream
	ledger ledger
	next   int
}

func newLoad(c *testbed.Cluster, topic string) *load {
	l := &load{}
	l.stream = newStream(c.Clients, &l.ledger, kgo.RequiredAcks(kgo.AllISRAcks()))
	return l
}

// during sends records while something happens, and after it, until all of them are acknowledged.
func (l *load) during(topic string, what func()) {
	l.b.Helper()
	l.sendSome(topic)
	what()
	l.sendSome(topic)
	l.wait()
}

func (l *load) sendSome(topic string) {
	const some = 50
	l.send(testbed.Numbered(topic, 0, l.next, some, 100)...)
	l.next += some
}

// Three replicas, acks=all: leaders die one after the other, and everything that was acknowledged is there.
func TestLeadersDieAndNothingIsLost(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		load := newLoad(c, "t")
		load.during("t", func() {})
		for range 3 {
			leader := c.LeaderOf("t", 0)
			load.during("t", func() { c.Crash(machine.LoseNothing, leader) })
			c.Within(time.Minute, "another node leads", func() bool { return c.LeaderOf("t", 0) != leader })
			c.Begin(leader)
			c.AwaitInSync("t")
		}
		for id := range 3 {
			load.during("t", func() { c.Crash(machine.LoseNothing, id+1) })
			c.Begin(id + 1)
			c.AwaitInSync("t")
		}
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		expectSameLogs(c, "t", 1)
	})
}

// Each node is restarted in turn while a producer and a consumer go on, which see no error that they do not retry.
func TestARollingRestartIsNotNoticed(t *testing.T) {
	inReplicated(t, 2, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		load := newLoad(c, "t")
		stop := follow(c.Clients, "t", 0, &load.ledger)
		for id := range 3 {
			load.during("t", func() { c.Restart(id + 1) })
			c.AwaitInSync("t")
		}
		stop()
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		expectSameLogs(c, "t", 1)
	})
}

// RP-01: a leader that is cut off from the others takes records that are never committed. Nobody reads them, and they are
// gone once it follows.
func TestRP01ALeaderIsCutOff(t *testing.T) {
	inReplicated(t, 3, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		load := newLoad(c, "t")
		load.during("t", func() {})
		old := c.LeaderOf("t", 0)
		c.Cut(old)
		seen := ledger{}
		stop := follow(c.Clients, "t", 0, &seen)
		lonely := c.ClientOf(old, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		extra := &kgo.Record{Topic: "t", Value: []byte("taken by a leader that is none any more")}
		c.Produce(lonely, extra)
		c.Within(time.Minute, "another node leads", func() bool { return c.PartitionsBy(c.Others(old)[0], "t")[0].Leader != int32(old) })
		load.during("t", func() {})
		c.Heal()
		c.AwaitInSync("t")
		load.during("t", func() {})
		stop()
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		seen.check(t, 0, records)
		for _, record := range records {
			if bytes.Equal(record.Value, extra.Value) {
				t.Errorf("offset %d has what only the former leader took", record.Offset)
			}
		}
		expectSameLogs(c, "t", 1)
	})
}

// RP-05: a follower that was away for long, or lost its disk, copies what it lacks while producers go on.
func TestRP05AFollowerCatchesUp(t *testing.T) {
	for _, tiered := range []string{"false", "true"} {
		t.Run("tiered "+tiered, func(t *testing.T) { followerCatchesUp(t, "remote.storage.enable="+tiered) })
	}
}

func followerCatchesUp(t *testing.T, tier string) {
	inReplicated(t, 4, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1, "internal.segment.bytes=20000", tier)
		load := newLoad(c, "t")
		load.during("t", func() {})
		follower := c.Others(c.LeaderOf("t", 0))[0]
		c.Crash(machine.LoseSome, follower)
		for range 20 {
			load.during("t", func() { c.Sleep(10 * time.Second) })
		}
		load.during("t", func() { c.Begin(follower) })
		c.AwaitInSync("t")
		for _, metric := range []string{
			"kafka_server_replicafetchermanager_maxlag 0", "kafka_server_replicafetchermanager_failedpartitionscount 0",
			`kafka_server_fetcherlagmetrics_consumerlag{partition="0",topic="t"} 0`,
		} {
			if _, shown := c.Get(follower, "/metrics"); !strings.Contains(shown, metric+"\n") {
				t.Errorf("the follower does not show %s", metric)
			}
		}

		c.Crash(machine.LoseNothing, follower)
		c.Wipe(follower)
		load.during("t", func() { c.Begin(follower) })
		load.during("t", func() {})
		expectSameLogs(c, "t", 1)
		c.AwaitVoters(1, 2, 3)
		c.Crash(machine.LoseNothing, c.Others(follower)[0])
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
	})
}
