//go:build integration

package integration

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// listed are settings as KEY=VALUE.
func listed(settings map[string]string) (list []string) {
	for key, value := range settings {
		list = append(list, key+"="+value)
	}
	return list
}

// Coordinators die one after the other. Each successor knows what was committed, and what was deleted.
func TestACoordinatorTakesOverWhatWasCommittedAndDeleted(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		groups := groupOffsets{}
		for i := range int64(6) {
			groups[fmt.Sprint("group-", i)] = 10 + i
		}
		groups.commit(c, 1, "t")
		c.AwaitInSync("__consumer_offsets")
		for round := range int64(3) {
			deleted := fmt.Sprint("group-", round)
			_, err := c.Admin().DeleteGroup(c.Ctx(), deleted)
			c.Must(err)
			delete(groups, deleted)
			groups["group-5"] = 100 + round
			groups.commit(c, int(round)%3+1, "t")
			coordinator := c.CoordinatorOf("group-5")
			c.Crash(machine.LoseNothing, coordinator)
			c.Within(time.Minute, "another node coordinates", func() bool {
				found := c.Admin().FindGroupCoordinators(c.Ctx(), "group-5")
				return found.Error() == nil && int(found["group-5"].NodeID) != coordinator
			})
			other := c.Others(coordinator)[0]
			groups.expect(c, other, "t")
			offsets, err := kadm.NewClient(c.ClientOf(other)).FetchOffsets(c.Ctx(), deleted)
			if _, known := offsets.Lookup("t", 0); err != nil || known {
				c.Errorf("%s was deleted and has %v, %v", deleted, offsets, err)
			}
			c.Begin(coordinator)
			c.AwaitInSync("__consumer_offsets")
		}
	})
}

// The leader of a tiered topic dies again and again. Its successors go on with the bucket where it has stopped, and no
// node keeps what the bucket has.
func TestLeadersOfATieredTopicDie(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1, listed(testbed.Tiered(nil))...)
		sent := c.ProduceBatches("t", 0, 0, 600)
		for range 4 {
			c.AwaitInSync("t")
			leader := c.LeaderOf("t", 0)
			c.Crash(machine.LoseNothing, leader)
			c.Within(time.Minute, "another node leads", func() bool { return c.LeaderOf("t", 0) != leader })
			sent = append(sent, c.ProduceBatches("t", 0, len(sent), 300)...)
			c.Begin(leader)
			testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, int64(len(sent))), sent)
		}
		c.AwaitInSync("t")
		c.Sleep(10 * time.Minute)
		for _, id := range c.Running() {
			if bytes := len(c.LogOf(id, "t", 0)); bytes > 40_000 {
				c.Errorf("node %d keeps %d bytes on its disk", id, bytes)
			}
		}
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, int64(len(sent))), sent)
	})
}

// History 16: C is away for longer than delete.retention.ms, in which a key is deleted and the log is cleaned. C comes
// back, and the key stays deleted; what has deleted it goes in the end.
func TestWhatWasDeletedWhileANodeWasAwayStaysDeleted(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1, listed(testbed.Compacted(map[string]string{"delete.retention.ms": "60000"}))...)
		client := c.Client()
		put := func(key string, value []byte) {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte(key), Value: value, Timestamp: time.Now()})
		}
		fill := func(round int) {
			for i := range 60 {
				put(fmt.Sprint("key ", i%10), fmt.Appendf(nil, "%d of %d %060d", i, round, 0))
			}
		}
		put("deleted", []byte("a value that goes"))
		fill(0)
		c.AwaitInSync("t")
		away := c.Others(c.LeaderOf("t", 0))[0]
		c.Crash(machine.LoseNothing, away)
		put("deleted", nil)
		for round := range 3 {
			fill(1 + round)
			c.Sleep(2 * time.Minute)
		}
		c.Begin(away)
		c.AwaitInSync("t")
		for round := range 3 {
			fill(4 + round)
			c.Sleep(2 * time.Minute)
		}
		for _, id := range c.Running() {
			log := c.LogOf(id, "t", 0)
			if bytes.Contains(log, []byte("a value that goes")) || bytes.Contains(log, []byte("deleted")) {
				c.Errorf("node %d, with %d away: the value is there: %t; the tombstone: %t", id, away,
					bytes.Contains(log, []byte("a value that goes")), bytes.Contains(log, []byte("deleted")))
			}
		}
	})
}

// History 14: A has uploaded more than C has. C is elected uncleanly, and goes on where the bucket ends.
func TestALeaderWithLessThanTheBucketGoesOnWhereThatEnds(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		const a, b = 4, 5 // the others keep the metadata
		c.Begin(1, 2, 3, a, b)
		c.CreateOn([]int{a, b}, "t", testbed.Tiered(map[string]string{
			"unclean.leader.election.enable": "true", "min.insync.replicas": "1",
		}))
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Crash(machine.LoseNothing, b)
		sent = append(sent, c.ProduceBatches("t", 0, 300, 600)...)
		c.Sleep(5 * time.Minute)
		remote := c.OffsetAt("t", 0, testbed.LatestTiered) + 1
		if remote <= 300 || remote == int64(len(sent)) {
			c.Fatalf("the bucket has what is below %d of %d", remote, len(sent))
		}
		c.Crash(machine.LoseNothing, a)
		c.Begin(b)
		c.Within(time.Minute, "the one with less leads", func() bool { return c.LeaderOf("t", 0) == b })
		sent = append(sent[:remote:remote], c.ProduceBatches("t", 0, 1000, 300)...)
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, int64(len(sent))), sent)
		c.Begin(a)
		c.Sleep(5 * time.Minute)
		if now := c.OffsetAt("t", 0, testbed.LatestTiered) + 1; now <= remote {
			c.Errorf("the bucket has what is below %d, as before", now)
		}
		c.Crash(machine.LoseNothing, b)
		c.Within(time.Minute, "the other one leads again", func() bool { return c.LeaderOf("t", 0) == a })
		testbed.ExpectSame(c.T, c.ReadTo("t", 0, 0, int64(len(sent))), sent)
	})
}

// Leaders and coordinators die while a transaction is open. Each ends as its producer wants it, and nobody who reads
// committed records waits for one that is over.
func TestTransactionsEndAlthoughLeadersDie(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		producer := c.Client(kgo.TransactionalID("id"), kgo.TransactionTimeout(5*time.Minute))
		var want []string
		for round := range 6 {
			c.Must(producer.BeginTransaction())
			for i := range 5 {
				value := fmt.Sprintf("%d.%d", round, i)
				c.Produce(producer, &kgo.Record{Topic: "t", Value: []byte(value)})
				if round != 2 {
					want = append(want, value)
				}
			}
			dies := c.LeaderOf("t", 0)
			if round%2 == 1 {
				found := c.Admin().FindTxnCoordinators(c.Ctx(), "id")
				c.Must(found.Error())
				dies = int(found["id"].NodeID)
			}
			c.Crash(machine.LoseNothing, dies)
			c.Within(time.Minute, "others have taken over", func() bool {
				found := c.Admin().FindTxnCoordinators(c.Ctx(), "id")
				return c.LeaderOf("t", 0) != dies && found.Error() == nil && int(found["id"].NodeID) != dies
			})
			// The client picks a random broker to find the coordinator, and gives up if it dials the dead one twice.
			c.Within(time.Minute, "the producer has forgotten the dead broker", func() bool {
				metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Ctx(), producer)
				return err == nil && !slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool {
					return int(b.NodeID) == dies
				})
			})
			c.Must(producer.EndTransaction(c.Ctx(), kgo.TransactionEndTry(round != 2)))
			c.Begin(dies)
			c.AwaitInSync("t")
			c.AwaitInSync("__transaction_state")
		}
		if got := committed(c.Clients, "t"); !slices.Equal(got, want) {
			c.Errorf("committed are %q, want %q", got, want)
		}
	})
}
