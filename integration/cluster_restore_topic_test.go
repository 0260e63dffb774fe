//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
)

// intoAnotherNode runs a scenario in which node 4 has topic t and is lost. It is then a new cluster, which runs.
func intoAnotherNode(t *testing.T, before func(c *cluster), after func(c *cluster, restore firn.RestoreOptions)) {
	inCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4)
		c.createOn([]int{4}, "t", tiered(nil))
		before(c)
		c.sleep(20 * time.Second)
		lost := c.clusterID()
		c.crash(loseAllUnsynced, 4)
		c.wipe(4)
		c.begin(4)
		after(c, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}})
	})
}

func (c *cluster) addToNode(options firn.RestoreOptions) {
	c.t.Helper()
	c.stop(4)
	c.restore(4, options)
	c.begin(4)
}

func TestARestoreDoesNotReplaceADeletedTopicThatCanBeBroughtBack(t *testing.T) {
	var sent []*kgo.Record
	write := func(c *cluster) { sent = append(sent, c.batches("t", 0, len(sent), 20)...) }
	intoAnotherNode(t, write, func(c *cluster, options firn.RestoreOptions) {
		c.addToNode(options)
		ceiling := c.ceilingOf("t")
		write(c)
		expectEqual(t, "first new offset", sent[20].Offset, ceiling)
		c.deleteTopic("t")
		c.sleep(5 * time.Second)
		c.stop(4)
		c.rejectsRestore(4, options, "firn undo topic t")
		c.begin(4)
		c.undoTopic("t", "")
		expectSame(t, c.everything("t", 0), sent)
	})
}

func TestAShareGroupOfARestoredTopicKeepsItsIsolationLevel(t *testing.T) {
	intoAnotherNode(t, func(c *cluster) {
		c.configureWorkers("share.isolation.level", "read_committed", "share.delivery.count.limit", "3")
		c.batches("t", 0, 0, 1)
		w := c.startWorkers(1, acceptRecord)
		w.await(w.confirmed, 1)
		w.stop()
		c.transactInT("aborted", "committed")
	}, func(c *cluster, options firn.RestoreOptions) {
		c.configureWorkers("share.delivery.count.limit", "7")
		c.addToNode(options)
		w := c.startWorkers(1, acceptRecord)
		w.await(w.confirmed, 1)
		w.stop()
		if _, found := w.seen["committed"]; !found || len(w.seen) > 1 {
			t.Errorf("the group got %v", w.seen)
		}
		expectEqual(t, "the node's own setting", c.inspect(4).Image().GroupConfig("workers")["share.delivery.count.limit"], "7")
	})
}

// Every cluster that the first release has created gave its first producer the id 0. That of the node is still running.
func TestARestoredTopicTakesNoProducerOfTheNodeForAnOldOne(t *testing.T) {
	send := func(c *cluster, producerID int64, value string) {
		b := record.NewBuilder(record.BuilderOptions{ProducerID: producerID})
		b.Append(time.Now().UnixMilli(), nil, []byte(value))
		topic, _ := c.inspect(4).Image().TopicInfo("t")
		request := kmsg.NewPtrProduceRequest()
		request.Topics = []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
		}}
		c.answers(c.client().SeedBrokers()[0], request)
	}
	const ofOwnRange = 7 << 32
	intoAnotherNode(t, func(c *cluster) {
		send(c, 0, "old")
		send(c, ofOwnRange, "retried")
	}, func(c *cluster, options firn.RestoreOptions) {
		c.addToNode(options)
		send(c, ofOwnRange, "retried")
		expectEqual(t, "the end after a retry", c.endOf("t", 0), 2)
		topic, _ := c.inspect(4).Image().Topic("t")
		send(c, 0, "new")
		expectEqual(t, "the end after a new batch", c.endOf("t", 0), topic.Partitions[0].Tier.Ceiling+1)
	})
}
