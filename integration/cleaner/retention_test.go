//go:build integration

package cleaner

import (
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// produceAt sends one record with a time of its own.
func produceAt(s *testbed.Scenario, topic string, when time.Time) error {
	s.Helper()
	client := s.Client()
	defer client.Close()
	return client.ProduceSync(s.Ctx(), &kgo.Record{Topic: topic, Value: []byte("x"), Timestamp: when}).FirstErr()
}

// Backdated records are rejected if the topic limits timestamps, and otherwise expire by their own time.
func TestRetentionExpiresBackdatedRecordsByTimestamp(t *testing.T) {
	testbed.InScenario(t, 14, nil, func(s *testbed.Scenario) {
		hour := strconv.Itoa(int(time.Hour.Milliseconds()))
		s.CreateTopic("free", 1, map[string]string{"retention.ms": hour})
		s.CreateTopic("bounded", 1, map[string]string{"retention.ms": hour, "message.timestamp.before.max.ms": hour})
		old := time.Now().Add(-3 * time.Hour)
		if err := produceAt(s, "bounded", old); !errors.Is(err, kerr.InvalidTimestamp) {
			t.Errorf("where it is bounded: %v", err)
		}
		testbed.Must(t, produceAt(s, "free", old))
		s.WaitUntil("what is three hours old has expired", func() bool { return s.OffsetAt("free", testbed.Earliest) == 1 })
		testbed.Must(t, produceAt(s, "free", time.Now()))
		s.Sleep(50 * time.Minute)
		if start := s.OffsetAt("free", testbed.Earliest); start != 1 {
			t.Errorf("a record of an hour less is gone: the log starts at %d", start)
		}
	})
}

// A timestamp far in the future does not prevent expiry.
//
// A LogAppendTime topic expires by the broker's clock.
func TestRetentionExpiresRecordsWithFutureTimestamps(t *testing.T) {
	testbed.InScenario(t, 15, nil, func(s *testbed.Scenario) {
		never := strconv.Itoa(math.MaxInt64)
		settings := map[string]string{"retention.ms": "10000", "segment.ms": "10000"}
		s.CreateTopic("bounded", 1, settings)
		free, stamped := map[string]string{"message.timestamp.after.max.ms": never},
			map[string]string{"message.timestamp.type": "LogAppendTime"}
		for key, value := range settings {
			free[key], stamped[key] = value, value
		}
		s.CreateTopic("free", 1, free)
		s.CreateTopic("stamped", 1, stamped)
		s.CreateTopic("by-size", 1, map[string]string{
			"message.timestamp.after.max.ms": never, "retention.ms": "-1", "retention.bytes": "1000", "internal.segment.bytes": "500",
		})
		future := time.Now().AddDate(10, 0, 0)
		if err := produceAt(s, "bounded", future); !errors.Is(err, kerr.InvalidTimestamp) {
			t.Errorf("beyond the bound: %v", err)
		}
		testbed.Must(t, produceAt(s, "free", future))
		testbed.Must(t, produceAt(s, "stamped", future))
		for range 30 {
			testbed.Must(t, produceAt(s, "by-size", future))
		}
		s.WaitUntil("ten seconds of the broker's clock are over for all", func() bool {
			return s.OffsetAt("free", testbed.Earliest) == 1 && s.OffsetAt("stamped", testbed.Earliest) == 1
		})
		s.WaitUntil("what is too much is gone", func() bool { return s.OffsetAt("by-size", testbed.Earliest) > 10 })
	})
}

// Replicas roll at different offsets, so a new leader has in one local segment what the bucket has in several objects.
// retention.bytes counts those bytes once.
//
// Leader change and retention.bytes: the new leader retains as much as the old one.
func TestRetentionKeepsSameBytesOnNewLeader(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000", "firn.tier.merge.bytes=0"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "retention.ms": "-1", "retention.bytes": "100000", "min.insync.replicas": "2",
		})
		end := 0
		for i := range 16 { // 13 kB each time, and an object of each
			if i == 11 {
				c.Stop(2) // a follower that keeps up rolls where its leader does
			}
			end += len(c.ProduceBatches("t", 0, end, 100))
			c.Sleep(15 * time.Second)
		}
		refuse := objectstoretest.Refuse() // the last records stay local
		c.BreakBucket(&refuse)
		end += len(c.ProduceBatches("t", 0, end, 20))
		c.Begin(2)
		c.AwaitInSync("t")
		start := c.OffsetAt("t", 0, testbed.Earliest)
		c.Stop(1) // in order, as in a rolling restart
		c.Sleep(10 * time.Second)
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		if now := c.OffsetAt("t", 0, testbed.Earliest); now != start {
			t.Errorf("the log had the offsets [%d, %d). Nothing was written since, and under the next leader it has [%d, %d)",
				start, end, now, end)
		}
	})
}

// acks=1 and retention.bytes: uncommitted records do not count, so they displace no committed ones.
//
//suite:compat
func TestRetentionBytesExcludeUncommittedRecords(t *testing.T) {
	for _, remote := range []string{"false", "true"} {
		t.Run("tiered "+remote, func(t *testing.T) {
			testbed.BesideController(t, nil, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2}, "t", map[string]string{
					"remote.storage.enable": remote, "retention.bytes": "20000", "internal.segment.bytes": "5000",
					"min.insync.replicas": "2",
				})
				committed := len(c.ProduceBatches("t", 0, 0, 100))
				c.Stop(2)
				for first := committed; first < 500; first += 10 {
					c.ProduceToLeader(first)
				}
				c.Sleep(10 * time.Minute)
				if start := c.OffsetAt("t", 0, testbed.Earliest); start != 0 {
					t.Errorf("the log starts at %d, although only %d records are committed", start, committed)
				}
				c.Begin(2)
				c.Within(10*time.Minute, "the records count once they are committed", func() bool {
					return c.OffsetAt("t", 0, testbed.Earliest) > int64(committed)
				})
			})
		})
	}
}

// The follower gets the whole batch, and no later response mentions the quiet partition.
//
// Leader change and DeleteRecords within a batch: a follower that was down adopts the exact log start offset.
func TestDeleteRecordsWithinBatchReachesFlushingFollower(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.log.flush.policy=group"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers, c.LogSyncs = []int{4}, []string{testbed.Address(4)}, time.Millisecond
		c.Begin(1, 2, 3, 4)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"remote.storage.enable": "false"})
		c.Stop(2)
		c.ProduceBatches("t", 0, 0, 40)
		var below kadm.Offsets
		below.AddOffset("t", 0, 30, -1)
		c.Must(testbed.Try(c.Admin().DeleteRecords(c.Ctx(), below)).OrFail(c.T).Error())
		c.Begin(2)
		c.AwaitInSync("t")
		c.Sleep(5 * time.Second)
		c.Stop(1)
		if start := c.OffsetAt("t", 0, testbed.Earliest); start != 30 {
			t.Errorf("the new leader starts at %d, want 30", start)
		}
	})
}

func TestDeleteRecordsHoldsWhenFencedEligibleReplicaIsElected(t *testing.T) {
	for _, policy := range []string{"auto", "group"} {
		testbed.BesideController(t, []string{"firn.log.flush.policy=" + policy}, func(c *testbed.Cluster) {
			c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "false"})
			sent := c.ProduceBatches("t", 0, 0, 40)
			testbed.Must(t, c.DeleteBelow(10))
			testbed.ExpectEqual(t, "the metadata while all replicas follow", c.TopicT().Partitions[0].Deleted, image.Deletion{})
			c.Stop(2)
			testbed.Must(t, c.DeleteBelow(30))
			c.Stop(1)
			c.Begin(2)
			c.AwaitISR("t", 2)
			testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 30)
			c.Begin(1)
			c.AwaitISR("t", 1, 2)
			testbed.ExpectSame(t, c.Read("t", 0, 30), sent[30:])
		})
	}
}

func TestDeleteRecordsMissedByReplicaSparesNewRecordsAtSameOffsets(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(2)
		c.ProduceBatches("t", 0, 20, 40)
		testbed.Must(t, c.DeleteBelow(50))
		c.Stop(1)
		c.ElectLaggingReplica()
		testbed.ExpectEqual(t, "the log start offset after the unclean election", c.OffsetAt("t", 0, testbed.Earliest), 20)
		sent := c.ProduceBatches("t", 0, 20, 40)
		c.Restart(2)
		c.AwaitISR("t", 2)
		testbed.ExpectSame(t, c.Read("t", 0, 20), sent)
	})
}

func TestDeleteRecordsCanBeUndoneDirectlyAfterTieredStorageIsEnabled(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Network.Delay(testbed.HostName(1), testbed.HostName(4), 200*time.Millisecond) // creating the tier state takes a round trip
		enable := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), enable, "t")).OrFail(t)
		var onLeader *image.Topic
		c.Await(5*time.Second, time.Millisecond, "the leader has the setting", func() bool {
			onLeader, _ = c.Inspect(1).Image().Topic("t")
			return settings.IsTiered(onLeader.Configs)
		})
		if onLeader.Partitions[0].Tier != nil {
			t.Fatal("the tier state exists already")
		}
		testbed.Must(t, c.DeleteBelow(100))
		c.Sleep(20 * time.Second)
		testbed.Try(c.UndoRecords()).OrFail(t)
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestDeleteRecordsRemembersEarlierDeletion(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "1", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(2)
		c.ProduceBatches("t", 0, 20, 40)
		c.Stop(3)
		testbed.Must(t, c.DeleteBelow(50))
		c.Stop(1)
		c.ElectLaggingReplica()
		testbed.Must(t, c.DeleteBelow(10))
		c.Stop(2)
		c.Begin(3)
		c.Sleep(20 * time.Second)
		testbed.Must(t, c.Elect(kadm.ElectLiveReplica, "t"))
		c.AwaitISR("t", 3)
		testbed.ExpectEqual(t, "the log start offset", c.OffsetAt("t", 0, testbed.Earliest), 50)
	})
}

// TestRetentionLeavesIdleEmptySegmentWritable lets an empty segment grow older than segment.ms, new and after all of
// the log has expired, and appends then.
//
//suite:release
func TestRetentionLeavesIdleEmptySegmentWritable(t *testing.T) {
	testbed.InScenario(t, 22, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, map[string]string{"segment.ms": "10000", "retention.ms": "60000"})
		for round := range int64(6) {
			s.Sleep(time.Hour)
			switch round % 3 {
			case 1:
				s.Restart()
			case 2:
				s.Crash(machine.LoseAllUnsynced)
			}
			s.Sleep(time.Hour)
			if start, end := s.OffsetAt("t", testbed.Earliest), s.OffsetAt("t", testbed.Latest); start != end || end != 2*round {
				t.Fatalf("round %d: the log is [%d, %d), and should be empty at %d", round, start, end, 2*round)
			}
			client := s.Client()
			put(s, client, "t", "k", "first")
			s.Sleep(20 * time.Second)
			put(s, client, "t", "k", "behind segment.ms")
			client.Close()
			if records := s.ReadFrom("t", s.OffsetAt("t", testbed.Earliest)); len(records) != 2 {
				t.Errorf("round %d: %d records", round, len(records))
			}
		}
		s.Stop()
		s.VerifyLogs()
		s.Start()
	})
}

// TestRetentionKeepsEarliestOffsetFetchable asks for the earliest offset and fetches it, while retention never rests.
func TestRetentionKeepsEarliestOffsetFetchable(t *testing.T) {
	for name, settings := range map[string]map[string]string{
		"local":  {"internal.segment.bytes": "1000"},
		"tiered": testbed.Tiered(map[string]string{"internal.segment.bytes": "1000"}),
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 23, []string{"log.retention.check.interval.ms=100"}, func(s *testbed.Scenario) {
				settings["retention.ms"], settings["retention.bytes"] = "4000", "5000"
				s.CreateTopic("t", 1, settings)
				ctx, stop := context.WithCancel(s.Ctx())
				done := make(chan error, 1)
				producer := s.Client()
				go func() {
					for ctx.Err() == nil {
						record := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 150))}
						if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil && ctx.Err() == nil {
							done <- err
							return
						}
						time.Sleep(40 * time.Millisecond)
					}
					done <- nil
				}()
				s.Sleep(5 * time.Second)
				first, gone := s.OffsetAt("t", testbed.Earliest), 0
				for range 150 {
					at := s.OffsetAt("t", testbed.Earliest)
					code, bytes := fetchAt(s, "t", at)
					switch {
					case code == kerr.OffsetOutOfRange.Code:
						gone++
						if s.OffsetAt("t", testbed.Earliest) <= at {
							t.Errorf("offset %d is out of range, and the earliest there is", at)
						}
					case code != 0 || bytes == 0:
						t.Errorf("offset %d: %v, %d bytes", at, kerr.ErrorForCode(code), bytes)
					}
					time.Sleep(30 * time.Millisecond)
				}
				stop()
				testbed.Must(t, <-done)
				last := s.OffsetAt("t", testbed.Earliest)
				if last < first+50 || gone > 20 {
					t.Errorf("the log start went from %d to %d; %d of 150 fetches were out of range", first, last, gone)
				}
			})
		})
	}
}
