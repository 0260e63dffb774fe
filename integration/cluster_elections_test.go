//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// History 11: a follower has caught up and loses power. Its leader's wish to have it in sync reaches the controller
// after its new registration, and it stays out.
func TestWhatWasProvedBeforeAPowerCutDoesNotCount(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.stop(3)
		sent := c.batches("t", 0, 0, 100)
		c.network.Partition(host(2), host(3))
		c.begin(3)
		c.sleep(100 * time.Millisecond)
		c.network.Partition(host(1), host(2)) // the wish waits on its way
		c.network.Heal(host(2), host(3))
		c.within(3*time.Second, "the follower has caught up", func() bool {
			return len(c.logOf(3, "t", 0)) == len(c.logOf(2, "t", 0))
		})
		c.sleep(10 * time.Millisecond)
		c.crash(loseAllUnsynced, 3)
		c.network.Partition(host(2), host(3))
		c.begin(3)
		c.network.Heal(host(1), host(2))
		c.sleep(3 * time.Second)
		if rejected := c.total("failedisrupdates_total"); rejected == 0 {
			t.Error("no wish was refused")
		}
		if isr := c.partition("t").ISR; slices.Contains(isr, 3) {
			t.Errorf("%v are in sync", isr)
		}
		c.heal()
		c.awaitISR("t", 2, 3)
		c.stop(2)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// KIP-966: who left the ISR when nothing more could be committed leads when the last one in sync is gone.
func TestAnEligibleReplicaLeads(t *testing.T) {
	inPair(t, "2", func(c *cluster) {
		sent := c.batches("t", 0, 0, 40)
		c.stop(3)
		c.crash(loseAllUnsynced, 2)
		c.wipe(2)
		c.begin(3)
		c.awaitISR("t", 3)
		c.begin(2)
		c.awaitISR("t", 2, 3)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// History 12: the minimum goes from 2 to 1, and the last one in sync takes records and dies. The one that was eligible
// does not lead, until somebody gives these records up. Then the log says what that has cost.
func TestALowerMinimumEndsEligibility(t *testing.T) {
	inPair(t, "2", func(c *cluster) {
		sent := c.batches("t", 0, 0, 40)
		c.stop(3)
		c.configure(1, "t", "min.insync.replicas=1")
		c.batches("t", 0, 40, 25)
		c.sleep(2 * time.Second)
		c.crash(loseNothing, 2)
		heard := &warnings{all: c.says}
		c.says = heard
		c.restart(1)
		c.begin(3)
		c.sleep(time.Minute)
		if leader := c.leaderOf("t", 0); leader >= 0 {
			t.Fatalf("broker %d leads", leader)
		}
		c.configure(1, "t", "unclean.leader.election.enable=true")
		c.awaitISR("t", 3)
		c.begin(2)
		c.awaitISR("t", 2, 3)
		expectSame(t, c.read("t", 0, 0), sent)
		heard.expect(t, "as unclean.leader.election.enable allows", "partition=t-0 leader=3 from=40 records=25")
	})
}

// History 13: a topic with one replica and a minimum of 2 gets more. Writes go on while these copy.
func TestWritesGoOnWhileReplicasAreAdded(t *testing.T) {
	inCluster(t, 1, 1, []string{"offsets.topic.replication.factor=3", "min.insync.replicas=2"}, func(c *cluster) {
		const offsets = "__consumer_offsets"
		c.controllersOnly([]int{1}, 2)
		c.begin(1, 2)
		c.createTopic("t", 1, nil)
		groupOffsets{"g": 1}.commit(c, 2, "t")
		c.network.Partition(host(2), host(3))
		c.network.Partition(host(2), host(4))
		c.begin(3, 4)
		c.sleep(time.Second)
		groups := groupOffsets{"g": 2}
		groups.commit(c, 2, "t")
		for _, p := range try(c.admin().ListTopicsWithInternal(c.context())).orFail(t)[offsets].Partitions {
			if len(p.Replicas) != 3 || len(p.ISR) != 1 {
				t.Errorf("of the replicas %v, %v are in sync", p.Replicas, p.ISR)
			}
		}
		c.heal()
		c.copied()
		c.stop(2)
		groups.expect(c, 3, "t")
	})
}

// History 22: the controller dies, which leads partitions as well. Producers go on within a session and two seconds.
func TestTheControllerDiesWithItsPartitions(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 12)
		controller := c.controller()
		led := c.ledBy(controller, "t")
		if len(led) == 0 {
			t.Fatal("the controller leads nothing")
		}
		client := c.client(kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
		must(t, identify(client))
		c.crash(loseNothing, controller)
		died := time.Now()
		for _, partition := range led {
			c.produce(client, numbered("t", partition, 0, 1, 10)...)
		}
		if took := time.Since(died); took > 11*time.Second {
			t.Errorf("producers go on after %v", took)
		}
	})
}

// A broker that is back leads its partitions again: when an operator asks for it, or else after a while.
func TestLeadershipGoesBackToThePreferredReplica(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		for _, hurry := range []func(){
			func() { must(t, c.elect(kadm.ElectPreferredReplica, "t")); c.sleep(time.Second) },
			func() { c.sleep(5 * time.Minute) },
		} {
			c.restart(2)
			c.awaitISR("t", 2, 3)
			before := c.leaderOf("t", 0)
			hurry()
			if after := c.leaderOf("t", 0); before != 3 || after != 2 {
				t.Errorf("broker %d has led, and %d leads", before, after)
			}
		}
	})
}

// A leader asks for another ISR just when the controller has lost power for good, which closes no connection. It does not
// wait for that answer, and asks the next controller.
func TestAnISRChangeOutlivesTheController(t *testing.T) {
	inCluster(t, 1, 3, []string{"replica.lag.time.max.ms=500", "broker.heartbeat.interval.ms=250"}, func(c *cluster) {
		c.begin(1, 2, 3, 4, 5)
		c.createOn([]int{4, 5}, "t", nil)
		client := c.clientOf(4, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.batches("t", 0, 0, 1)
		controller := c.controller()
		c.network.Partition(host(4), host(5))
		c.produce(client, numbered("t", 0, 1, 1, 10)...)
		c.crash(loseSome, controller)
		c.sleep(15 * time.Second)
		if isr := c.partition("t").ISR; len(isr) != 1 {
			t.Errorf("%v are in sync", isr)
		}
	})
}

// The leader dies as soon as it has answered that records are deleted. Its successor does not bring them back.
func TestDeletedRecordsStayDeletedUnderTheNextLeader(t *testing.T) {
	inPair(t, "1", func(c *cluster) {
		c.batches("t", 0, 0, 100)
		var below kadm.Offsets
		below.AddOffset("t", 0, 50, -1)
		must(t, try(c.admin().DeleteRecords(c.context(), below)).orFail(t).Error())
		c.crash(loseNothing, 2)
		c.awaitISR("t", 3)
		if start := c.offsetAt("t", 0, earliest); start != 50 {
			t.Errorf("the log begins at %d", start)
		}
	})
}

// A decision of the controller waits for its own disk for longer than a session. The brokers that have reported meanwhile
// keep their partitions.
func TestAControllerWithASlowDiskFencesNobody(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.logSyncs = time.Millisecond
		c.begin(1, 2, 3)
		c.createOn([]int{1, 3}, "flushed", nil)
		c.createOn([]int{2}, "t", nil)
		c.batches("flushed", 0, 0, 20)
		before := c.leaderEpoch("t", 0)
		c.slow(1, 20*time.Second)
		c.stop(3)
		c.slow(1, 0)
		c.sleep(time.Minute)
		if after := c.leaderEpoch("t", 0); after != before {
			t.Errorf("the leader epoch has gone from %d to %d", before, after)
		}
	})
}
