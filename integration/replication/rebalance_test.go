//go:build integration

package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// rebalancing is a cluster of three voters with the topic t: four partitions of 100 kB with three replicas, of which only
// the disks have anything.
func rebalancing(t *testing.T, settings []string, brokers []int, body func(c *testbed.Cluster, sent [][]*kgo.Record)) {
	t.Helper()
	settings = append(settings, "firn.rebalance.quiet.ms=10000", "firn.rebalance.replace.after.ms=30000",
		"replica.fetch.max.bytes=2000", "replication.quota.window.num=2", "replica.fetch.wait.max.ms=2000")
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		c.Begin(brokers...)
		c.CreateReplicated("t", 4, "remote.storage.enable=false")
		producer := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(5000))
		var sent [][]*kgo.Record
		for partition := range int32(4) {
			sent = append(sent, testbed.Numbered("t", partition, 0, 100, 1000))
			testbed.Must(t, producer.ProduceSync(c.Ctx(), sent[partition]...).FirstErr())
		}
		producer.Close()
		body(c, sent)
	})
}

// awaitRebalance waits for a state of firn.rebalance.
func awaitRebalance(c *testbed.Cluster, state string) {
	c.Helper()
	c.Await(5*time.Minute, time.Second, "firn.rebalance is "+state, func() bool {
		return len(c.Series(`rebalance_state{state="`+state+`"}`)) == 1
	})
}

// spreadOf says how many replicas and leaders each broker has of a topic, such as "1:3/1 2:3/1".
func spreadOf(c *testbed.Cluster, topic string) string {
	c.Helper()
	var replicas, leaders [10]int
	for _, p := range c.PartitionsBy(c.Running()[0], topic) {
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
func throttlesOf(c *testbed.Cluster, topic string) (names []string) {
	c.Helper()
	client := c.ClientOf(c.Running()[0])
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, resource := range slices.Concat(testbed.Try(admin.DescribeBrokerConfigs(c.Ctx())).OrFail(c.T),
		testbed.Try(admin.DescribeTopicConfigs(c.Ctx(), topic)).OrFail(c.T)) {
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
func expectBalanced(c *testbed.Cluster, spread string, sent [][]*kgo.Record) {
	c.Helper()
	awaitRebalance(c, "idle")
	if got, left := spreadOf(c, "t"), throttlesOf(c, "t"); !strings.HasPrefix(got, spread) || len(left) > 0 {
		c.Fatalf("the topic is on %s, want %s; still set: %v", got, spread, left)
	}
	for _, p := range c.PartitionsBy(c.Running()[0], "t") {
		for _, id := range p.Replicas {
			log := string(c.LogOf(int(id), "t", p.Partition))
			for _, record := range sent[p.Partition] {
				if !strings.Contains(log, string(record.Value)) {
					c.Fatalf("broker %d lacks offset %d of partition %d", id, record.Offset, p.Partition)
				}
			}
		}
	}
}

const evenOnFour = "1:3/1 2:3/1 3:3/1 4:3/1"

func TestRebalanceGivesANewBrokerItsShareAlthoughTheControllerDies(t *testing.T) {
	const rate = 10_000
	rebalancing(t, []string{fmt.Sprint("firn.rebalance.max.bytes.per.second=", rate)}, []int{1, 2, 3}, func(c *testbed.Cluster, sent [][]*kgo.Record) {
		c.Begin(4)
		before := spreadOf(c, "t")
		c.Sleep(30 * time.Second)
		if spreadOf(c, "t") != before || c.Total("rebalance_moves_total") > 0 {
			t.Fatal("partitions have moved although it is off")
		}
		c.SetForAll("firn.rebalance", "true")
		awaitRebalance(c, "evening")
		c.Sleep(10 * time.Second)
		copied := 0
		for _, p := range c.PartitionsBy(1, "t") {
			if slices.Contains(p.Replicas, 4) {
				copied += len(c.LogOf(4, "t", p.Partition))
			}
		}
		if set := throttlesOf(c, "t"); copied == 0 || copied > 15*rate || len(set) != 5 {
			t.Fatalf("%d bytes are copied after 10 s, with %v", copied, set)
		}
		controller := c.Controller()
		c.Crash(machine.LoseNothing, controller)
		c.Sleep(12 * time.Second)
		c.Begin(controller)
		awaitRebalance(c, "settling")
		expectBalanced(c, "1:3/", sent)
		// The broker that was dead would get its leaderships back in a few minutes.
		testbed.Try(c.Admin().ElectLeaders(c.Ctx(), kadm.ElectPreferredReplica, nil)).OrFail(t)
		c.Sleep(time.Second)
		expectBalanced(c, evenOnFour, sent)
		moved := c.Total("rebalance_moves_total")
		c.Sleep(30 * time.Second)
		if c.Total("rebalance_moves_total") != moved {
			t.Error("an even cluster does not rest")
		}
	})
}

//suite:compat
func TestRebalanceReplacesABrokerThatStaysAwayAndFillsItAgain(t *testing.T) {
	rebalancing(t, []string{"firn.rebalance=true"}, []int{1, 2, 3, 4}, func(c *testbed.Cluster, sent [][]*kgo.Record) {
		expectBalanced(c, evenOnFour, sent)
		moved := c.Total("rebalance_moves_total")
		c.Stop(4)
		awaitRebalance(c, "broker_away")
		c.Sleep(20 * time.Second)
		c.Begin(4)
		awaitRebalance(c, "idle")
		if c.Total("rebalance_moves_total") != moved {
			t.Fatal("a broker that came back in time was replaced")
		}
		c.Crash(machine.LoseNothing, 4)
		awaitRebalance(c, "broker_away")
		expectBalanced(c, "1:4/", sent)
		if got := spreadOf(c, "t"); strings.Contains(got, "4:") {
			t.Fatalf("the topic is on %s", got)
		}
		c.Begin(4)
		awaitRebalance(c, "settling")
		expectBalanced(c, evenOnFour, sent)

		c.SetForAll("firn.cordoned.brokers", "4")
		awaitRebalance(c, "settling")
		expectBalanced(c, "1:4/", sent)
	})
}

func TestRebalanceCancelsAMoveToABrokerThatDies(t *testing.T) {
	settings := []string{"firn.rebalance=true", "firn.rebalance.max.bytes.per.second=2000"}
	rebalancing(t, settings, []int{1, 2, 3}, func(c *testbed.Cluster, sent [][]*kgo.Record) {
		c.Begin(4)
		awaitRebalance(c, "evening")
		c.Sleep(2 * time.Second)
		c.Crash(machine.LoseNothing, 4)
		awaitRebalance(c, "broker_away")
		expectBalanced(c, "1:4/", sent)
		if got := spreadOf(c, "t"); strings.Contains(got, "4:") {
			t.Fatalf("the topic is on %s", got)
		}
	})
}

func TestRebalanceRemovesThrottleOfKilledCommand(t *testing.T) {
	rebalancing(t, nil, []int{1, 2, 3}, func(c *testbed.Cluster, _ [][]*kgo.Record) {
		c.Configure(1, "t", "leader.replication.throttled.replicas=0:1")
		c.SetForAll("leader.replication.throttled.rate", "5000")
		c.SetForAll("firn.reassign.note", `{"owner":"command","rate":5000,"topics":{"t":{"partitions":[0],`+
			`"listed":{"leader.replication.throttled.replicas":["0:1"]}}}}`)
		c.Sleep(50 * time.Second)
		if len(throttlesOf(c, "t")) != 3 {
			t.Fatalf("only %v are set while the command may live", throttlesOf(c, "t"))
		}
		c.Sleep(20 * time.Second)
		if len(throttlesOf(c, "t")) != 0 {
			t.Fatalf("%v are still set", throttlesOf(c, "t"))
		}
	})
}

// Topics that one request creates are led by all brokers, not all of them by one.
func TestPlacementSpreadsTopicsOfOneRequest(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Start(1, 2, 3)
		c.Ready()
		var names []string
		for i := range 6 {
			names = append(names, fmt.Sprint("topic-", i))
		}
		admin := kadm.NewClient(c.ClientOf(1))
		created := testbed.Try(admin.CreateTopics(c.T.Context(), 1, 1, nil, names...)).OrFail(c.T)
		if err := created.Error(); err != nil {
			c.Fatal(err)
		}
		led := map[int32]int{}
		for _, topic := range testbed.Try(admin.ListTopics(c.T.Context(), names...)).OrFail(c.T) {
			led[topic.Partitions[0].Leader]++
		}
		if len(led) != 3 || led[1] != 2 || led[2] != 2 || led[3] != 2 {
			c.Errorf("the brokers lead %v topics", led)
		}
	})
}
