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
)

// coordinatorOf is the node that coordinates a group.
func (c *cluster) coordinatorOf(group string) int {
	c.t.Helper()
	found := c.admin().FindGroupCoordinators(c.context(), group)
	must(c.t, found.Error())
	return int(found[group].NodeID)
}

// listed are settings as KEY=VALUE.
func listed(settings map[string]string) (list []string) {
	for key, value := range settings {
		list = append(list, key+"="+value)
	}
	return list
}

// Coordinators die one after the other. Each successor knows what was committed, and what was deleted.
func TestACoordinatorTakesOverWhatWasCommittedAndDeleted(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		groups := groupOffsets{}
		for i := range int64(6) {
			groups[fmt.Sprint("group-", i)] = 10 + i
		}
		groups.commit(c, 1, "t")
		c.inSync("__consumer_offsets")
		for round := range int64(3) {
			deleted := fmt.Sprint("group-", round)
			_, err := c.admin().DeleteGroup(c.context(), deleted)
			must(c.t, err)
			delete(groups, deleted)
			groups["group-5"] = 100 + round
			groups.commit(c, int(round)%3+1, "t")
			coordinator := c.coordinatorOf("group-5")
			c.crash(loseNothing, coordinator)
			c.within(time.Minute, "another node coordinates", func() bool {
				found := c.admin().FindGroupCoordinators(c.context(), "group-5")
				return found.Error() == nil && int(found["group-5"].NodeID) != coordinator
			})
			other := c.others(coordinator)[0]
			groups.expect(c, other, "t")
			offsets, err := kadm.NewClient(c.clientOf(other)).FetchOffsets(c.context(), deleted)
			if _, known := offsets.Lookup("t", 0); err != nil || known {
				c.t.Errorf("%s was deleted and has %v, %v", deleted, offsets, err)
			}
			c.begin(coordinator)
			c.inSync("__consumer_offsets")
		}
	})
}

// The leader of a tiered topic dies again and again. Its successors go on with the bucket where it has stopped, and no
// node keeps what the bucket has.
func TestLeadersOfATieredTopicDie(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1, listed(tiered(nil))...)
		sent := c.batches("t", 0, 0, 600)
		for range 4 {
			c.inSync("t")
			leader := c.leaderOf("t", 0)
			c.crash(loseNothing, leader)
			c.within(time.Minute, "another node leads", func() bool { return c.leaderOf("t", 0) != leader })
			sent = append(sent, c.batches("t", 0, len(sent), 300)...)
			c.begin(leader)
			expectSame(c.t, c.readTo("t", 0, 0, int64(len(sent))), sent)
		}
		c.inSync("t")
		c.sleep(10 * time.Minute)
		for _, id := range c.running() {
			if bytes := len(c.logOf(id, "t", 0)); bytes > 40_000 {
				c.t.Errorf("node %d keeps %d bytes on its disk", id, bytes)
			}
		}
		expectSame(c.t, c.readTo("t", 0, 0, int64(len(sent))), sent)
	})
}

// History 16: C is away for longer than delete.retention.ms, in which a key is deleted and the log is cleaned. C comes
// back, and the key stays deleted; what has deleted it goes in the end.
func TestWhatWasDeletedWhileANodeWasAwayStaysDeleted(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1, listed(compacted(map[string]string{"delete.retention.ms": "60000"}))...)
		client := c.client()
		put := func(key string, value []byte) {
			c.produce(client, &kgo.Record{Topic: "t", Key: []byte(key), Value: value, Timestamp: time.Now()})
		}
		fill := func(round int) {
			for i := range 60 {
				put(fmt.Sprint("key ", i%10), fmt.Appendf(nil, "%d of %d %060d", i, round, 0))
			}
		}
		put("deleted", []byte("a value that goes"))
		fill(0)
		c.inSync("t")
		away := c.others(c.leaderOf("t", 0))[0]
		c.crash(loseNothing, away)
		put("deleted", nil)
		for round := range 3 {
			fill(1 + round)
			c.sleep(2 * time.Minute)
		}
		c.begin(away)
		c.inSync("t")
		for round := range 3 {
			fill(4 + round)
			c.sleep(2 * time.Minute)
		}
		for _, id := range c.running() {
			log := c.logOf(id, "t", 0)
			if bytes.Contains(log, []byte("a value that goes")) || bytes.Contains(log, []byte("deleted")) {
				c.t.Errorf("node %d, with %d away: the value is there: %t; the tombstone: %t", id, away,
					bytes.Contains(log, []byte("a value that goes")), bytes.Contains(log, []byte("deleted")))
			}
		}
	})
}

// History 14: A has uploaded more than C has. C is elected uncleanly, and goes on where the bucket ends.
func TestALeaderWithLessThanTheBucketGoesOnWhereThatEnds(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		const a, b = 4, 5 // the others keep the metadata
		c.begin(1, 2, 3, a, b)
		c.createOn([]int{a, b}, "t", tiered(map[string]string{
			"unclean.leader.election.enable": "true", "min.insync.replicas": "1",
		}))
		sent := c.batches("t", 0, 0, 300)
		c.crash(loseNothing, b)
		sent = append(sent, c.batches("t", 0, 300, 600)...)
		c.sleep(5 * time.Minute)
		remote := c.offsetAt("t", 0, latestTiered) + 1
		if remote <= 300 || remote == int64(len(sent)) {
			c.t.Fatalf("the bucket has what is below %d of %d", remote, len(sent))
		}
		c.crash(loseNothing, a)
		c.begin(b)
		c.within(time.Minute, "the one with less leads", func() bool { return c.leaderOf("t", 0) == b })
		sent = append(sent[:remote:remote], c.batches("t", 0, 1000, 300)...)
		expectSame(c.t, c.readTo("t", 0, 0, int64(len(sent))), sent)
		c.begin(a)
		c.sleep(5 * time.Minute)
		if now := c.offsetAt("t", 0, latestTiered) + 1; now <= remote {
			c.t.Errorf("the bucket has what is below %d, as before", now)
		}
		c.crash(loseNothing, b)
		c.within(time.Minute, "the other one leads again", func() bool { return c.leaderOf("t", 0) == a })
		expectSame(c.t, c.readTo("t", 0, 0, int64(len(sent))), sent)
	})
}

// Leaders and coordinators die while a transaction is open. Each ends as its producer wants it, and nobody who reads
// committed records waits for one that is over.
func TestTransactionsEndAlthoughLeadersDie(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		producer := c.client(kgo.TransactionalID("id"), kgo.TransactionTimeout(5*time.Minute))
		var want []string
		for round := range 6 {
			must(c.t, producer.BeginTransaction())
			for i := range 5 {
				value := fmt.Sprintf("%d.%d", round, i)
				c.produce(producer, &kgo.Record{Topic: "t", Value: []byte(value)})
				if round != 2 {
					want = append(want, value)
				}
			}
			dies := c.leaderOf("t", 0)
			if round%2 == 1 {
				found := c.admin().FindTxnCoordinators(c.context(), "id")
				must(c.t, found.Error())
				dies = int(found["id"].NodeID)
			}
			c.crash(loseNothing, dies)
			c.within(time.Minute, "others have taken over", func() bool {
				found := c.admin().FindTxnCoordinators(c.context(), "id")
				return c.leaderOf("t", 0) != dies && found.Error() == nil && int(found["id"].NodeID) != dies
			})
			// The client picks a random broker to find the coordinator, and gives up if it dials the dead one twice.
			c.within(time.Minute, "the producer has forgotten the dead broker", func() bool {
				metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.context(), producer)
				return err == nil && !slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool {
					return int(b.NodeID) == dies
				})
			})
			must(c.t, producer.EndTransaction(c.context(), kgo.TransactionEndTry(round != 2)))
			c.begin(dies)
			c.inSync("t")
			c.inSync("__transaction_state")
		}
		if got := c.committed("t"); !slices.Equal(got, want) {
			c.t.Errorf("committed are %q, want %q", got, want)
		}
	})
}
