//go:build integration

package cleaner

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A follower learns the high watermark of the last write only with its next fetch.
func TestCompactionRightAfterWriteReachesFollowers(t *testing.T) {
	for name, settings := range map[string]map[string]string{
		"local":  {"cleanup.policy": "compact", "remote.storage.enable": "false"},
		"tiered": {"cleanup.policy": "compact", "remote.storage.enable": "true"},
	} {
		t.Run(name, func(t *testing.T) {
			eager := []string{"log.cleaner.backoff.ms=100", "remote.log.manager.task.interval.ms=50"}
			testbed.InCluster(t, 1, 3, eager, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3)
				c.CreateOn([]int{1, 2, 3}, "t", settings)
				c.ProduceBatches("t", 0, 0, 20)
				c.ProduceBatches("t", 0, 0, 20)
				written := c.LocalBytesOfT(1)
				path := view.PathCompaction + "/t"
				if status, body := c.HTTP(1, http.MethodPost, path, ""); status != http.StatusOK {
					c.Fatalf("%d: %s", status, body)
				}
				c.Within(time.Minute, "the passes end", func() bool {
					return !testbed.GetJSON[view.TopicCompaction](c, 1, path).Partitions[0].Waiting
				})
				for id := 1; id <= 3; id++ {
					if left := c.LocalBytesOfT(id); left > written*3/4 {
						c.Errorf("broker %d still has %d of %d bytes", id, left, written)
					}
				}
			})
		})
	}
}

// latestOf is the last value of each key of a log. What is deleted is not there, whether its tombstone is or not.
func latestOf(log []byte) map[string]string {
	last := map[string]string{}
	var records record.Iterator
	for rest := log; len(rest) > 0; {
		batch, next, err := record.Next(rest)
		if err != nil {
			return map[string]string{"damaged": err.Error()}
		}
		rest = next
		if batch.IsControl() || records.Reset(batch) != nil {
			continue
		}
		for records.Next() {
			if value := records.Record().Value; value == nil {
				delete(last, string(records.Record().Key))
			} else {
				last[string(records.Record().Key)] = string(value)
			}
		}
	}
	return last
}

// sameLatest reports whether two logs have the same last record of each key.
func sameLatest(a, b []byte) bool { return maps.Equal(latestOf(a), latestOf(b)) }

// A replica learns where a leader epoch starts from the first batch of it that it copies. If it believed that the epoch
// before lasted longer, it would not, as a leader, have a former leader truncate an uncommitted tombstone.
func TestCompactionOfNextEpochStillTruncatesFormerLeader(t *testing.T) {
	testbed.BesideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.Client()
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.Stop(3)

		// Broker 1 takes a tombstone that nobody else gets, and is killed.
		lonely := c.ClientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
		c.Produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account")})
		c.Crash(machine.LoseNothing, 1)
		c.Within(time.Minute, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Heal()

		// Broker 2 gives that offset to another key, which is written again and again, and cleans its log.
		for i := range 100 {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.Sleep(time.Minute)

		// Broker 3 copies the cleaned log and leads. Then broker 1 comes back.
		c.Begin(3)
		c.AwaitISR("t", 2, 3)
		c.Restart(2)
		c.AwaitISR("t", 2, 3)
		c.Begin(1)
		c.AwaitInSync("t")
		before, _ := testbed.LastValues(c.ReadAll("t", 0))
		testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
		c.Within(time.Minute, "broker 1 leads", func() bool { return c.LeaderOf("t", 0) == 1 })
		after, _ := testbed.LastValues(c.ReadAll("t", 0))
		if before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
		c.Sleep(2 * time.Minute)
		if a, b := c.LogOf(1, "t", 0), c.LogOf(3, "t", 0); !sameLatest(a, b) {
			t.Errorf("two replicas are in sync, and have %q and %q", latestOf(a)["account"], latestOf(b)["account"])
		}
	})
}

// A replica that copies a compacted log, or starts where the bucket ends, knows where an epoch started whose first
// records are gone, also after it is killed.
//
//suite:compat
func TestCompactionKeepsEpochStartOffsetsOnNewReplica(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("remote storage "+remote, func(t *testing.T) {
			settings := []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}
			testbed.BesideController(t, settings, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{
					"remote.storage.enable": remote, "min.insync.replicas": "1", "local.retention.ms": "1",
				}))
				client := c.Client()
				c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("of epoch 0")})
				c.Stop(3)
				c.Stop(1)
				for i := range 100 {
					c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
				}
				c.Sleep(10 * time.Minute) // local retention deletes what is in the bucket
				c.Begin(3)
				c.AwaitISR("t", 2, 3)
				c.Sleep(time.Minute)
				c.Crash(machine.LoseNothing, 3)
				c.Begin(3)
				c.AwaitISR("t", 2, 3)
				c.Stop(2)
				c.Within(time.Minute, "broker 3 leads", func() bool { return c.LeaderOf("t", 0) == 3 })

				request := kadm.OffsetForLeaderEpochRequest{"t": {0: 0}}
				end := testbed.Try(c.Admin().OffsetForLeaderEpoch(c.Ctx(), request)).OrFail(t)["t"][0]
				if end.Err != nil || end.EndOffset != 1 {
					t.Errorf("epoch 0 has one record, and ends at %+v", end)
				}
			})
		})
	}
}

// The gaps that compaction has left stay in the log when cleanup.policy changes to delete.
func TestCompactionDisabledStillTruncatesFormerLeader(t *testing.T) {
	testbed.BesideController(t, []string{"log.cleaner.backoff.ms=1000", "auto.leader.rebalance.enable=false"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Compacted(map[string]string{"remote.storage.enable": "false", "min.insync.replicas": "1"}))
		client := c.Client()
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("acknowledged")})
		c.Stop(3)

		lonely := c.ClientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
		c.Produce(lonely, &kgo.Record{Topic: "t", Key: []byte("account"), Value: []byte("never committed")})
		c.Crash(machine.LoseNothing, 1)
		c.Within(time.Minute, "broker 2 leads", func() bool { return c.LeaderOf("t", 0) == 2 })
		c.Heal()
		for i := range 100 {
			c.Produce(client, &kgo.Record{Topic: "t", Key: []byte("counter"), Value: fmt.Appendf(nil, "%100d", i)})
		}
		c.Sleep(time.Minute)
		c.Configure(2, "t", "cleanup.policy=delete")

		c.Begin(3)
		c.AwaitISR("t", 2, 3)
		c.Restart(2)
		c.AwaitISR("t", 2, 3)
		c.Begin(1)
		c.AwaitInSync("t")
		before, _ := testbed.LastValues(c.ReadAll("t", 0))
		testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
		c.Within(time.Minute, "broker 1 leads", func() bool { return c.LeaderOf("t", 0) == 1 })
		if after, _ := testbed.LastValues(c.ReadAll("t", 0)); before["account"] != after["account"] {
			t.Errorf("the key is %q under broker 3 and %q under broker 1, and nothing was written between",
				before["account"], after["account"])
		}
	})
}

// The cleaner has been over what is remote of a topic. Then its leader loses its disks, and the next one, which begins
// with an empty log, writes nothing of that anew.
//
//suite:compat
func TestCompactionContinuesOnNewLeader(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("t", 1, testbed.Compacted(map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}))
		client := c.Client()
		for i := range 400 {
			c.Produce(client, &kgo.Record{
				Topic: "t", Key: fmt.Append(nil, "key ", i%100), Value: fmt.Appendf(nil, "%d %s", i, strings.Repeat("x", 40)),
				Timestamp: time.Now(),
			})
		}
		client.Close()
		c.Sleep(10 * time.Minute)
		clean := c.Segments()
		leader := c.LeaderOf("t", 0)
		c.Crash(machine.LoseSome, leader)
		c.ReplaceDisk(leader)
		c.Begin(leader)
		c.Within(time.Minute, "the partition has a leader", func() bool { return c.LeaderOf("t", 0) == leader })
		c.Sleep(10 * time.Minute)
		var rewritten []string
		for _, key := range c.Segments() {
			if !slices.Contains(clean, key) {
				rewritten = append(rewritten, key)
			}
		}
		if len(rewritten) > 0 {
			t.Errorf("%d segments that were clean are written anew: %v", len(rewritten), rewritten)
		}
	})
}

func TestCompactionDoesNotDelayShutdown(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"log.cleaner.backoff.ms=1000", "firn.tier.merge.bytes=0"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", testbed.Tiered(map[string]string{"firn.remote.pack": "false", "firn.remote.roll.ms": "2000"}))
		c.SalvageBatches(0, 1)
		c.SalvageBatches(0, 16)
		c.AwaitUploadOfT()
		c.Sleep(10 * time.Second)
		c.SlowUploads(4, 10)
		c.Configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact")
		c.Sleep(time.Minute)
		begun := time.Now()
		err := c.Members[4].StopWithin(3 * time.Hour)
		if took := time.Since(begun); err != nil || took > time.Minute {
			t.Errorf("the shutdown takes %v: %v", took, err)
		}
	})
}
