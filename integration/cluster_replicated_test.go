//go:build integration

package integration

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/vfs"
)

// inReplicated plays a scenario with three nodes that run and copy each partition from each other.
func inReplicated(t *testing.T, seed uint64, body func(c *cluster)) {
	t.Helper()
	inCluster(t, seed, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		body(c)
	})
}

// createReplicated creates a topic with three replicas, of which two must have what is acknowledged.
func (c *cluster) createReplicated(name string, partitions int32, settings ...string) {
	c.t.Helper()
	values := map[string]*string{}
	for _, setting := range append(settings, "min.insync.replicas=2") {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	created := try(c.admin().CreateTopics(c.context(), partitions, 3, values, name)).orFail(c.t)
	must(c.t, created.Error())
}

// inSync waits until all replicas of a topic are in sync, and every node that runs knows it.
func (c *cluster) inSync(topic string) {
	c.t.Helper()
	c.within(time.Minute, "all replicas of "+topic+" are in sync", func() bool {
		var first string
		for _, id := range c.running() {
			partitions := c.partitionsBy(id, topic)
			for _, p := range partitions {
				if p.Leader < 0 || len(p.ISR) < 3 {
					return false
				}
			}
			if said := fmt.Sprint(partitions); first == "" {
				first = said
			} else if said != first {
				return false
			}
		}
		return true
	})
}

// partitionsBy are the partitions of a topic as one node knows them.
func (c *cluster) partitionsBy(id int, topic string) []kadm.PartitionDetail {
	c.t.Helper()
	client := c.clientOf(id)
	defer client.Close()
	topics := try(kadm.NewClient(client).ListTopics(c.context(), topic)).orFail(c.t)
	must(c.t, topics.Error())
	return topics[topic].Partitions.Sorted()
}

// logOf is what a node has on its disk of a partition: all batches, wherever its segments begin.
func (c *cluster) logOf(id int, topic string, partition int32) []byte {
	c.t.Helper()
	return c.logIn(id, c.folderOf(id, topic, partition))
}

// folderOf is where a node has a partition: in its first log directory, unless it is in the second.
func (c *cluster) folderOf(id int, topic string, partition int32) string {
	name := fmt.Sprint("/", topic, "-", partition)
	if _, err := c.members[id].disks.Files.Stat(secondDirectory + name); err == nil {
		return secondDirectory + name
	}
	return firstDirectory + name
}

// logIn is logOf by the path of a folder.
func (c *cluster) logIn(id int, folder string) []byte {
	c.t.Helper()
	files := c.members[id].disks.Files
	entries := try(files.List(folder)).orFail(c.t)
	var log []byte
	for _, name := range entries { // in the order of their offsets
		if strings.HasSuffix(name, ".log") {
			log = append(log, try(vfs.ReadFile(files, path.Join(folder, name))).orFail(c.t)...)
		}
	}
	return log
}

// expectSameLogs checks that all replicas come to have the same bytes. What is in the bucket some may lack.
func (c *cluster) expectSameLogs(topic string, partitions int32) {
	c.t.Helper()
	c.inSync(topic)
	for partition := range partitions {
		c.within(time.Minute, fmt.Sprintf("all replicas of %s-%d are the same", topic, partition), func() bool {
			logs := [][]byte{c.logOf(1, topic, partition), c.logOf(2, topic, partition), c.logOf(3, topic, partition)}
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

func (c *cluster) load(topic string) *load {
	l := &load{}
	l.stream = c.stream(&l.ledger, kgo.RequiredAcks(kgo.AllISRAcks()))
	return l
}

// during sends records while something happens, and after it, until all of them are acknowledged.
func (l *load) during(topic string, what func()) {
	l.b.t.Helper()
	l.sendSome(topic)
	what()
	l.sendSome(topic)
	l.wait()
}

func (l *load) sendSome(topic string) {
	const some = 50
	l.send(numbered(topic, 0, l.next, some, 100)...)
	l.next += some
}

// Three replicas, acks=all: leaders die one after the other, and everything that was acknowledged is there.
func TestLeadersDieAndNothingIsLost(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		load := c.load("t")
		load.during("t", func() {})
		for range 3 {
			leader := c.leaderOf("t", 0)
			load.during("t", func() { c.crash(loseNothing, leader) })
			c.within(time.Minute, "another node leads", func() bool { return c.leaderOf("t", 0) != leader })
			c.begin(leader)
			c.inSync("t")
		}
		for id := range 3 {
			load.during("t", func() { c.crash(loseNothing, id+1) })
			c.begin(id + 1)
			c.inSync("t")
		}
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		c.expectSameLogs("t", 1)
	})
}

// Each node is restarted in turn while a producer and a consumer go on, which see no error that they do not retry.
func TestARollingRestartIsNotNoticed(t *testing.T) {
	inReplicated(t, 2, func(c *cluster) {
		c.createReplicated("t", 1)
		load := c.load("t")
		stop := c.follow("t", 0, &load.ledger)
		for id := range 3 {
			load.during("t", func() { c.restart(id + 1) })
			c.inSync("t")
		}
		stop()
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		c.expectSameLogs("t", 1)
	})
}

// RP-01: a leader that is cut off from the others takes records that are never committed. Nobody reads them, and they are
// gone once it follows.
func TestRP01ALeaderIsCutOff(t *testing.T) {
	inReplicated(t, 3, func(c *cluster) {
		c.createReplicated("t", 1)
		load := c.load("t")
		load.during("t", func() {})
		old := c.leaderOf("t", 0)
		c.cut(old)
		seen := ledger{}
		stop := c.follow("t", 0, &seen)
		lonely := c.clientOf(old, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		extra := &kgo.Record{Topic: "t", Value: []byte("taken by a leader that is none any more")}
		c.produce(lonely, extra)
		c.within(time.Minute, "another node leads", func() bool { return c.partitionsBy(c.others(old)[0], "t")[0].Leader != int32(old) })
		load.during("t", func() {})
		c.heal()
		c.inSync("t")
		load.during("t", func() {})
		stop()
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
		seen.check(t, 0, records)
		for _, record := range records {
			if bytes.Equal(record.Value, extra.Value) {
				t.Errorf("offset %d has what only the former leader took", record.Offset)
			}
		}
		c.expectSameLogs("t", 1)
	})
}

// RP-05: a follower that was away for long, or lost its disk, copies what it lacks while producers go on.
func TestRP05AFollowerCatchesUp(t *testing.T) {
	for _, tiered := range []string{"false", "true"} {
		t.Run("tiered "+tiered, func(t *testing.T) { followerCatchesUp(t, "remote.storage.enable="+tiered) })
	}
}

func followerCatchesUp(t *testing.T, tier string) {
	inReplicated(t, 4, func(c *cluster) {
		c.createReplicated("t", 1, "internal.segment.bytes=20000", tier)
		load := c.load("t")
		load.during("t", func() {})
		follower := c.others(c.leaderOf("t", 0))[0]
		c.crash(loseSome, follower)
		for range 20 {
			load.during("t", func() { c.sleep(10 * time.Second) })
		}
		load.during("t", func() { c.begin(follower) })
		c.inSync("t")
		for _, metric := range []string{
			"kafka_server_replicafetchermanager_maxlag 0", "kafka_server_replicafetchermanager_failedpartitionscount 0",
			`kafka_server_fetcherlagmetrics_consumerlag{partition="0",topic="t"} 0`,
		} {
			if _, shown := c.get(follower, "/metrics"); !strings.Contains(shown, metric+"\n") {
				t.Errorf("the follower does not show %s", metric)
			}
		}

		c.crash(loseNothing, follower)
		c.wipe(follower)
		load.during("t", func() { c.begin(follower) })
		load.during("t", func() {})
		c.expectSameLogs("t", 1)
		c.voting(1, 2, 3)
		c.crash(loseNothing, c.others(follower)[0])
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		expectOnceInOrder(t, records, load.sent)
	})
}
