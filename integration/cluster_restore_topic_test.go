//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// intoAnotherNode runs a scenario in which node 4 has topic t and is lost. It is then a new cluster, which runs.
func intoAnotherNode(t *testing.T, before func(c *testbed.Cluster), after func(c *testbed.Cluster, restore firn.RestoreOptions)) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		before(c)
		c.Sleep(20 * time.Second)
		lost := c.ClusterID()
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		c.Begin(4)
		after(c, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}})
	})
}

func addToNode(c *testbed.Cluster, options firn.RestoreOptions) *firn.RestoreReport {
	c.Helper()
	c.Stop(4)
	report := c.Restore(4, options)
	c.Begin(4)
	return report
}

func TestARestoreDoesNotReplaceADeletedTopicThatCanBeBroughtBack(t *testing.T) {
	var sent []*kgo.Record
	write := func(c *testbed.Cluster) { sent = append(sent, c.ProduceBatches("t", 0, len(sent), 20)...) }
	intoAnotherNode(t, write, func(c *testbed.Cluster, options firn.RestoreOptions) {
		testbed.ExpectEqual(t, "a warning about producers", addToNode(c, options).Topics[0].MayForgetProducers, false)
		ceiling := c.CeilingOf("t")
		write(c)
		testbed.ExpectEqual(t, "first new offset", sent[20].Offset, ceiling)
		c.DeleteTopic("t")
		c.Sleep(5 * time.Second)
		c.Stop(4)
		c.RejectsRestore(4, options, "firn undo topic t")
		c.Begin(4)
		c.UndoTopic("t", "")
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestAShareGroupOfARestoredTopicKeepsItsIsolationLevel(t *testing.T) {
	intoAnotherNode(t, func(c *testbed.Cluster) {
		configureWorkers(c, "share.isolation.level", "read_committed", "share.delivery.count.limit", "3")
		c.ProduceBatches("t", 0, 0, 1)
		w := startWorkers(c, 1, acceptRecord)
		w.await(w.confirmed, 1)
		w.stop()
		transactInT(c, "aborted", "committed")
	}, func(c *testbed.Cluster, options firn.RestoreOptions) {
		configureWorkers(c, "share.delivery.count.limit", "7")
		addToNode(c, options)
		w := startWorkers(c, 1, acceptRecord)
		w.await(w.confirmed, 1)
		w.stop()
		if _, found := w.seen["committed"]; !found || len(w.seen) > 1 {
			t.Errorf("the group got %v", w.seen)
		}
		testbed.ExpectEqual(t, "the node's own setting", c.Inspect(4).Image().GroupConfig("workers")["share.delivery.count.limit"], "7")
	})
}

// Every cluster that the first release has created gave its first producer the id 0. That of the node is still running.
func TestARestoredTopicTakesNoProducerOfTheNodeForAnOldOne(t *testing.T) {
	send := func(c *testbed.Cluster, producerID int64, value string) {
		b := record.NewBuilder(record.BuilderOptions{ProducerID: producerID})
		b.Append(time.Now().UnixMilli(), nil, []byte(value))
		topic, _ := c.Inspect(4).Image().TopicInfo("t")
		request := kmsg.NewPtrProduceRequest()
		request.Topics = []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}},
		}}
		c.ExpectErrors(c.Client().SeedBrokers()[0], request)
	}
	const ofOwnRange = 7 << 32
	intoAnotherNode(t, func(c *testbed.Cluster) {
		send(c, 0, "old")
		send(c, ofOwnRange, "retried")
	}, func(c *testbed.Cluster, options firn.RestoreOptions) {
		testbed.ExpectEqual(t, "a warning about producers", addToNode(c, options).Topics[0].MayForgetProducers, true)
		send(c, ofOwnRange, "retried")
		testbed.ExpectEqual(t, "the end after a retry", c.EndOf("t", 0), 2)
		topic, _ := c.Inspect(4).Image().Topic("t")
		send(c, 0, "new")
		testbed.ExpectEqual(t, "the end after a new batch", c.EndOf("t", 0), topic.Partitions[0].Tier.Ceiling+1)
	})
}
