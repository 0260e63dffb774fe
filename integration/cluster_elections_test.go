//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// History 11: a follower has caught up and loses power. Its leader's wish to have it in sync reaches the controller
// after its new registration, and it stays out.
func TestWhatWasProvedBeforeAPowerCutDoesNotCount(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.Stop(3)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Sleep(100 * time.Millisecond)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2)) // the wish waits on its way
		c.Network.Heal(testbed.HostName(2), testbed.HostName(3))
		c.Within(3*time.Second, "the follower has caught up", func() bool {
			return len(c.LogOf(3, "t", 0)) == len(c.LogOf(2, "t", 0))
		})
		c.Sleep(10 * time.Millisecond)
		c.Crash(machine.LoseAllUnsynced, 3)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Network.Heal(testbed.HostName(1), testbed.HostName(2))
		c.Sleep(3 * time.Second)
		if rejected := total(c, "failedisrupdates_total"); rejected == 0 {
			t.Error("no wish was refused")
		}
		if isr := c.Partition("t").ISR; slices.Contains(isr, 3) {
			t.Errorf("%v are in sync", isr)
		}
		c.Heal()
		c.AwaitISR("t", 2, 3)
		c.Stop(2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// KIP-966: who left the ISR when nothing more could be committed leads when the last one in sync is gone.
func TestAnEligibleReplicaLeads(t *testing.T) {
	inPair(t, "2", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 40)
		c.Stop(3)
		c.Crash(machine.LoseAllUnsynced, 2)
		c.Wipe(2)
		c.Begin(3)
		c.AwaitISR("t", 3)
		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// History 12: the minimum goes from 2 to 1, and the last one in sync takes records and dies. The one that was eligible
// does not lead, until somebody gives these records up. Then the log says what that has cost.
func TestALowerMinimumEndsEligibility(t *testing.T) {
	inPair(t, "2", func(c *testbed.Cluster) {
		sent := c.ProduceBatches("t", 0, 0, 40)
		c.Stop(3)
		c.Configure(1, "t", "min.insync.replicas=1")
		c.ProduceBatches("t", 0, 40, 25)
		c.Sleep(2 * time.Second)
		c.Crash(machine.LoseNothing, 2)
		heard := &warnings{all: c.Logs}
		c.Logs = heard
		c.Restart(1)
		c.Begin(3)
		c.Sleep(time.Minute)
		if leader := c.LeaderOf("t", 0); leader >= 0 {
			t.Fatalf("broker %d leads", leader)
		}
		c.Configure(1, "t", "unclean.leader.election.enable=true")
		c.AwaitISR("t", 3)
		c.Begin(2)
		c.AwaitISR("t", 2, 3)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
		heard.expect(t, "as unclean.leader.election.enable allows", "partition=t-0 leader=3 from=40 records=25")
	})
}

// History 13: a topic with one replica and a minimum of 2 gets more. Writes go on while these copy.
func TestWritesGoOnWhileReplicasAreAdded(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"offsets.topic.replication.factor=3", "min.insync.replicas=2"}, func(c *testbed.Cluster) {
		const offsets = "__consumer_offsets"
		c.ControllersOnly([]int{1}, 2)
		c.Begin(1, 2)
		c.CreateTopic("t", 1, nil)
		groupOffsets{"g": 1}.commit(c, 2, "t")
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Network.Partition(testbed.HostName(2), testbed.HostName(4))
		c.Begin(3, 4)
		c.Sleep(time.Second)
		groups := groupOffsets{"g": 2}
		groups.commit(c, 2, "t")
		for _, p := range testbed.Try(c.Admin().ListTopicsWithInternal(c.Ctx())).OrFail(t)[offsets].Partitions {
			if len(p.Replicas) != 3 || len(p.ISR) != 1 {
				t.Errorf("of the replicas %v, %v are in sync", p.Replicas, p.ISR)
			}
		}
		c.Heal()
		copied(c)
		c.Stop(2)
		groups.expect(c, 3, "t")
	})
}

// History 22: the controller dies, which leads partitions as well. Producers go on within a session and two seconds.
func TestTheControllerDiesWithItsPartitions(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 12)
		controller := c.Controller()
		led := c.LedBy(controller, "t")
		if len(led) == 0 {
			t.Fatal("the controller leads nothing")
		}
		client := c.Client(kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
		testbed.Must(t, identify(client))
		c.Crash(machine.LoseNothing, controller)
		died := time.Now()
		for _, partition := range led {
			c.Produce(client, testbed.Numbered("t", partition, 0, 1, 10)...)
		}
		if took := time.Since(died); took > 11*time.Second {
			t.Errorf("producers go on after %v", took)
		}
	})
}

// A broker that is back leads its partitions again: when an operator asks for it, or else after a while.
func TestLeadershipGoesBackToThePreferredReplica(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		for _, hurry := range []func(){
			func() { testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t")); c.Sleep(time.Second) },
			func() { c.Sleep(5 * time.Minute) },
		} {
			c.Restart(2)
			c.AwaitISR("t", 2, 3)
			before := c.LeaderOf("t", 0)
			hurry()
			if after := c.LeaderOf("t", 0); before != 3 || after != 2 {
				t.Errorf("broker %d has led, and %d leads", before, after)
			}
		}
	})
}

// A leader asks for another ISR just when the controller has lost power for good, which closes no connection. It does not
// wait for that answer, and asks the next controller.
func TestAnISRChangeOutlivesTheController(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"replica.lag.time.max.ms=500", "broker.heartbeat.interval.ms=250"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4, 5)
		c.CreateOn([]int{4, 5}, "t", nil)
		client := c.ClientOf(4, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.ProduceBatches("t", 0, 0, 1)
		controller := c.Controller()
		c.Network.Partition(testbed.HostName(4), testbed.HostName(5))
		c.Produce(client, testbed.Numbered("t", 0, 1, 1, 10)...)
		c.Crash(machine.LoseSome, controller)
		c.Sleep(15 * time.Second)
		if isr := c.Partition("t").ISR; len(isr) != 1 {
			t.Errorf("%v are in sync", isr)
		}
	})
}

// The leader dies as soon as it has answered that records are deleted. Its successor does not bring them back.
func TestDeletedRecordsStayDeletedUnderTheNextLeader(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.ProduceBatches("t", 0, 0, 100)
		var below kadm.Offsets
		below.AddOffset("t", 0, 50, -1)
		testbed.Must(t, testbed.Try(c.Admin().DeleteRecords(c.Ctx(), below)).OrFail(t).Error())
		c.Crash(machine.LoseNothing, 2)
		c.AwaitISR("t", 3)
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 50 {
			t.Errorf("the log begins at %d", start)
		}
	})
}

// A decision of the controller waits for its own disk for longer than a session. The brokers that have reported meanwhile
// keep their partitions.
func TestAControllerWithASlowDiskFencesNobody(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.LogSyncs = time.Millisecond
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 3}, "flushed", nil)
		c.CreateOn([]int{2}, "t", nil)
		c.ProduceBatches("flushed", 0, 0, 20)
		before := c.LeaderEpoch("t", 0)
		slow(c, 1, 20*time.Second)
		c.Stop(3)
		slow(c, 1, 0)
		c.Sleep(time.Minute)
		if after := c.LeaderEpoch("t", 0); after != before {
			t.Errorf("the leader epoch has gone from %d to %d", before, after)
		}
	})
}
