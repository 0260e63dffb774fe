//go:build integration

package tiered

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// listed are settings as KEY=VALUE.
func listed(settings map[string]string) (list []string) {
	for key, value := range settings {
		list = append(list, key+"="+value)
	}
	return list
}

// The leader of a tiered topic dies again and again. Its successors go on with the bucket where it has stopped, and no
// node keeps what the bucket has.
//
//suite:race
func TestTieredReplicaLeadersCrashWithoutLoss(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1, listed(testbed.Tiered(nil))...)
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

// C is away for longer than delete.retention.ms, in which a key is deleted and the log is cleaned. C comes
// back, and the key stays deleted; what has deleted it goes in the end.
//
//suite:compat
func TestTieredReplicaKeepsDeletionsMadeWhileItWasDown(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1, listed(testbed.Compacted(map[string]string{"delete.retention.ms": "60000"}))...)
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

// A has uploaded more than C has. C is elected uncleanly, and goes on where the bucket ends.
//
//suite:compat
func TestTieredReplicaWithShortLogLeadsFromRemoteEnd(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{testbed.NoBackup}, func(c *testbed.Cluster) {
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

// A has put an object, and B is elected before A's commit. B uploads the range, and A's object is collected.
func TestTieredReplicaLeavesNoDuplicateSegment(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=1000", "firn.tier.upload.deadline.ms=30000", "firn.tier.reservation.ms=120000"}
	testbed.BesideController(t, append(settings, testbed.FullSessions), func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		putting := c.HoldUp(1, objectstoretest.KeyContains(".seg"), 2*time.Second)
		sent := c.ProduceBatches("t", 0, 0, 200)
		putting()
		c.Cut(1)
		c.Sleep(3 * time.Second)
		first := c.Segments()
		if len(first) != 1 {
			t.Fatalf("the first leader has put %v", first)
		}
		c.Within(time.Minute, "the next leader has put the segment, too", func() bool { return len(c.Segments()) > 1 })
		c.Heal()
		sent = append(sent, c.ProduceBatches("t", 0, 200, 400)...)
		c.Within(30*time.Minute, "the first object is collected", func() bool { return !slices.Contains(c.Segments(), first[0]) })
		if tier := testbed.GetJSON[view.TierStatus](c, 4, view.PathTier).Partitions[0]; int(tier.Segments) != len(c.Segments()) ||
			tier.LocalStart == 0 {
			t.Errorf("the bucket has %v for %+v", c.Segments(), tier)
		}
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// C begins at the remote end. Before it has copied anything, A's local log begins later. C begins again at
// the new remote end.
func TestTieredReplicaRestartsAtNewRemoteEnd(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 3, 2}, "t", testbed.Tiered(nil))
		c.Stop(3)
		sent := c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(10 * time.Second)
		c.Start(3)
		c.HoldUp(3, objectstoretest.KeyContains(".seg"), 8*time.Second)() // for the producers and epochs at the remote end
		c.Ready(3)
		const debugging = -2
		follower, remoteEnd := c.Operator(3), c.OffsetAt("t", 0, testbed.LatestTiered)+1
		if end := follower.ListOffset(debugging, testbed.Latest).Offset; end != remoteEnd || end == 0 {
			t.Fatalf("the follower's log ends at %d, and the remote part at %d", end, remoteEnd)
		}
		sent = append(sent, c.ProduceBatches("t", 0, 600, 600)...)
		c.AwaitInSync("t")
		if start := follower.ListOffset(debugging, testbed.EarliestLocal).Offset; start <= remoteEnd {
			t.Errorf("the follower's log still begins at %d", start)
		}
		c.ExpectSameLogs("t", 1)
		c.Stop(1, 2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// No segment of this topic ever fills, and only the leader rolls by firn.tier.roll.ms.
func TestTieredReplicaAppliesLocalRetentionWhileIdle(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "local.retention.ms": "30000",
		})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(time.Minute)
		sent = append(sent, c.ProduceBatches("t", 0, 100, 100)...)
		c.Sleep(20 * time.Second)
		const debugging = -2
		for id := 1; id <= 3; id++ {
			if start := c.Operator(id).ListOffset(debugging, testbed.EarliestLocal).Offset; start != 100 {
				t.Errorf("the local log of broker %d starts at %d, and the records below 100 have expired", id, start)
			}
		}
		c.Stop(1)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// Tiered storage is enabled while a follower is cut off. It reaches its leader again before it has the new metadata,
// and must not take the leader's local log start offset for the start of the log.
func TestTieredReplicaKeepsLogStartIfItLearnsLateOfTiering(t *testing.T) {
	for name, late := range map[string]time.Duration{"all lines come back at once": 0, "the controller's line comes last": 40 * time.Second} {
		t.Run(name, func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 3, 2}, "t", map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": "20000", "retention.ms": "-1", "min.insync.replicas": "2",
				})
				sent := c.ProduceBatches("t", 0, 0, 300)
				c.Isolate(3)
				c.Sleep(15 * time.Second)
				c.Configure(1, "t", "remote.storage.enable=true", "local.retention.ms=1")
				sent = append(sent, c.ProduceBatches("t", 0, 300, 600)...)
				c.Sleep(30 * time.Second)
				if local := c.OffsetAt("t", 0, testbed.EarliestLocal); local <= 300 {
					t.Fatalf("the leader's local log begins at %d", local)
				}
				c.Network.Heal(testbed.HostName(3), testbed.HostName(1))
				time.Sleep(late)
				c.Heal()
				c.AwaitInSync("t")
				c.Stop(1)
				c.Within(time.Minute, "the follower leads", func() bool { return c.LeaderOf("t", 0) == 3 })
				c.Sleep(time.Minute)
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
					t.Fatalf("%d records were acknowledged with retention.ms=-1, and the log begins at %d", len(sent), start)
				}
				testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
			})
		})
	}
}

// Whoever loses the disk of a topic that was idle loses nothing of it: with the settings there are by default its last
// segment is in the bucket an hour after its first record. Where a topic is to stay behind, it does.
func TestTieredReplicaOfIdleTopicIsCompleteAfterDiskLoss(t *testing.T) {
	testbed.InScenario(t, 117, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		settings := map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"}
		s.CreateTopic("idle", 1, settings)
		settings["remote.copy.lag.ms"] = "86400000"
		s.CreateTopic("held", 1, settings)
		sent := s.ProduceTimed("idle", 0, 5)
		s.ProduceTimed("held", 0, 5)
		s.Sleep(time.Hour)
		s.AwaitCheckpoint()
		if got := s.OffsetAt("held", testbed.LatestTiered); got != -1 {
			t.Errorf("a topic that is to stay behind by a day is in the bucket up to %d after an hour", got)
		}
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		testbed.ExpectSame(t, s.Read("idle", 0, 0), sent)
	})
}
