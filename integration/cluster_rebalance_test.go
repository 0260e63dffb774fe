//go:build integration

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rebalancing is a cluster of three voters with the topic t: four partitions of 100 kB with three replicas, of which only
// the disks have anything.
func rebalancing(t *testing.T, settings []string, brokers []int, body func(c *cluster, sent [][]*kgo.Record)) {
	t.Helper()
	settings = append(settings, "firn.rebalance.quiet.ms=10000", "firn.rebalance.replace.after.ms=30000",
		"replica.fetch.max.bytes=2000", "replication.quota.window.num=2", "replica.fetch.wait.max.ms=2000")
	inCluster(t, 1, 3, settings, func(c *cluster) {
		c.begin(brokers...)
		c.createReplicated("t", 4, "remote.storage.enable=false")
		producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(5000))
		var sent [][]*kgo.Record
		for partition := range int32(4) {
			sent = append(sent, numbered("t", partition, 0, 100, 1000))
			must(t, producer.ProduceSync(c.context(), sent[partition]...).FirstErr())
		}
		producer.Close()
		body(c, sent)
	})
}

func (c *cluster) setForAll(name, value string) {
	c.t.Helper()
	changed := try(c.admin().AlterBrokerConfigs(c.context(), []kadm.AlterConfig{{Name: name, Value: &value}})).orFail(c.t)
	must(c.t, changed[0].Err)
}

// awaitRebalance waits for a state of firn.rebalance.
func (c *cluster) awaitRebalance(state string) {
	c.t.Helper()
	c.poll(5*time.Minute, time.Second, "firn.rebalance is "+state, func() bool {
		return len(c.series(`rebalance_state{state="`+state+`"}`)) == 1
	})
}

// spreadOf says how many replicas and leaders each broker has of a topic, such as "1:3/1 2:3/1".
func (c *cluster) spreadOf(topic string) string {
	c.t.Helper()
	var replicas, leaders [10]int
	for _, p := range c.partitionsBy(c.running()[0], topic) {
		leaders[max(p.Leader, 0)]++
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	var texts []string
	for id, count := range replicas {
		if count > 0 {
			texts = append(texts, fmt.Sprintf("%d:%d/%d", id, count, leaders[id]))
		}
	}
	return strings.Join(texts, " ")
}

// throttlesOf are the settings of all brokers and of a topic that belong to throttles.
func (c *cluster) throttlesOf(topic string) (names []string) {
	c.t.Helper()
	client := c.clientOf(c.running()[0])
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, resource := range slices.Concat(try(admin.DescribeBrokerConfigs(c.context())).orFail(c.t),
		try(admin.DescribeTopicConfigs(c.context(), topic)).orFail(c.t)) {
		for _, config := range resource.Configs {
			if config.Source != kmsg.ConfigSourceDefaultConfig &&
				(strings.Contains(config.Key, "throttled") || config.Key == "firn.reassign.note") {
				names = append(names, config.Key)
			}
		}
	}
	return names
}

// expectBalanced waits until firn.rebalance is done, and checks what it has left.
func (c *cluster) expectBalanced(spread string, sent [][]*kgo.Record) {
	c.t.Helper()
	c.awaitRebalance("idle")
	if got, left := c.spreadOf("t"), c.throttlesOf("t"); !strings.HasPrefix(got, spread) || len(left) > 0 {
		c.t.Fatalf("the topic is on %s, want %s; still set: %v", got, spread, left)
	}
	for _, p := range c.partitionsBy(c.running()[0], "t") {
		for _, id := range p.Replicas {
			log := string(c.logOf(int(id), "t", p.Partition))
			for _, record := range sent[p.Partition] {
				if !strings.Contains(log, string(record.Value)) {
					c.t.Fatalf("broker %d lacks offset %d of partition %d", id, record.Offset, p.Partition)
				}
			}
		}
	}
}

const evenOnFour = "1:3/1 2:3/1 3:3/1 4:3/1"

func TestRebalanceGivesANewBrokerItsShareAlthoughTheControllerDies(t *testing.T) {
	const rate = 10_000
	rebalancing(t, []string{fmt.Sprint("firn.rebalance.max.bytes.per.second=", rate)}, []int{1, 2, 3}, func(c *cluster, sent [][]*kgo.Record) {
		c.begin(4)
		before := c.spreadOf("t")
		if c.sleep(30 * time.Second); c.spreadOf("t") != before || c.total("rebalance_moves_total") > 0 {
			t.Fatal("partitions have moved although it is off")
		}
		c.setForAll("firn.rebalance", "true")
		c.awaitRebalance("evening")
		c.sleep(10 * time.Second)
		copied := 0
		for _, p := range c.partitionsBy(1, "t") {
			if slices.Contains(p.Replicas, 4) {
				copied += len(c.logOf(4, "t", p.Partition))
			}
		}
		if set := c.throttlesOf("t"); copied == 0 || copied > 15*rate || len(set) != 5 {
			t.Fatalf("%d bytes are copied after 10 s, with %v", copied, set)
		}
		controller := c.controller()
		c.crash(loseNothing, controller)
		c.sleep(12 * time.Second)
		c.begin(controller)
		c.awaitRebalance("settling")
		c.expectBalanced("1:3/", sent)
		// The broker that was dead would get its leaderships back in a few minutes.
		try(c.admin().ElectLeaders(c.context(), kadm.ElectPreferredReplica, nil)).orFail(t)
		c.sleep(time.Second)
		c.expectBalanced(evenOnFour, sent)
		moved := c.total("rebalance_moves_total")
		if c.sleep(30 * time.Second); c.total("rebalance_moves_total") != moved {
			t.Error("an even cluster does not rest")
		}
	})
}

func TestRebalanceReplacesABrokerThatStaysAwayAndFillsItAgain(t *testing.T) {
	rebalancing(t, []string{"firn.rebalance=true"}, []int{1, 2, 3, 4}, func(c *cluster, sent [][]*kgo.Record) {
		c.expectBalanced(evenOnFour, sent)
		moved := c.total("rebalance_moves_total")
		c.stop(4)
		c.awaitRebalance("broker_away")
		c.sleep(20 * time.Second)
		c.begin(4)
		if c.awaitRebalance("idle"); c.total("rebalance_moves_total") != moved {
			t.Fatal("a broker that came back in time was replaced")
		}
		c.crash(loseNothing, 4)
		c.awaitRebalance("broker_away")
		c.expectBalanced("1:4/", sent)
		if got := c.spreadOf("t"); strings.Contains(got, "4:") {
			t.Fatalf("the topic is on %s", got)
		}
		c.begin(4)
		c.awaitRebalance("settling")
		c.expectBalanced(evenOnFour, sent)

		c.setForAll("firn.cordoned.brokers", "4")
		c.awaitRebalance("settling")
		c.expectBalanced("1:4/", sent)
	})
}

func TestRebalanceCancelsAMoveToABrokerThatDies(t *testing.T) {
	settings := []string{"firn.rebalance=true", "firn.rebalance.max.bytes.per.second=2000"}
	rebalancing(t, settings, []int{1, 2, 3}, func(c *cluster, sent [][]*kgo.Record) {
		c.begin(4)
		c.awaitRebalance("evening")
		c.sleep(2 * time.Second)
		c.crash(loseNothing, 4)
		c.awaitRebalance("broker_away")
		c.expectBalanced("1:4/", sent)
		if got := c.spreadOf("t"); strings.Contains(got, "4:") {
			t.Fatalf("the topic is on %s", got)
		}
	})
}

func TestTheControllerTakesAwayTheThrottleOfAKilledCommand(t *testing.T) {
	rebalancing(t, nil, []int{1, 2, 3}, func(c *cluster, _ [][]*kgo.Record) {
		c.configure(1, "t", "leader.replication.throttled.replicas=0:1")
		c.setForAll("leader.replication.throttled.rate", "5000")
		c.setForAll("firn.reassign.note", `{"owner":"command","rate":5000,"topics":{"t":{"partitions":[0],`+
			`"listed":{"leader.replication.throttled.replicas":["0:1"]}}}}`)
		if c.sleep(50 * time.Second); len(c.throttlesOf("t")) != 3 {
			t.Fatalf("only %v are set while the command may live", c.throttlesOf("t"))
		}
		if c.sleep(20 * time.Second); len(c.throttlesOf("t")) != 0 {
			t.Fatalf("%v are still set", c.throttlesOf("t"))
		}
	})
}
