//go:build integration

package tiered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// TestOutageLastsAnHour: first it refuses, then it does not even answer. Hot traffic does not notice, cold
// reads hear of refusals in time, the lag is told truly, what has expired goes although it was never copied, and all resumes.
func TestOutageLastsAnHour(t *testing.T) {
	testbed.InScenario(t, 60, nil, func(s *testbed.Scenario) {
		s.WrapBucket = machine.AsOpened
		s.Restart()
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.CreateTopic("short", 1, testbed.Tiered(map[string]string{"retention.ms": "600000"}))
		now := func(records []*kgo.Record) []*kgo.Record {
			for i, record := range records {
				record.Timestamp = time.Now().Truncate(time.Millisecond).Add(time.Duration(i) * time.Millisecond)
			}
			return records
		}
		sent := s.ProduceTimed("events", 0, 300)
		client := s.Client()
		for some := range slices.Chunk(now(testbed.Numbered("short", 0, 0, 300, 100)), 7) {
			s.Produce(client, some...)
		}
		s.AwaitRemoteOnly("events")
		s.AwaitRemoteOnly("short")
		remoteEnd := s.OffsetAt("short", testbed.LatestTiered)
		local := s.OffsetAt("events", testbed.EarliestLocal)
		began := time.Now()
		for minute := 0; minute < 60; minute += 10 {
			fault := objectstoretest.Refuse()
			if minute >= 30 {
				fault = objectstoretest.Stall()
			}
			s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: fault})
			started := time.Now()
			some := s.ProduceTimed("events", 300+20*minute, 200)
			sent = append(sent, some...)
			for records := range slices.Chunk(now(testbed.Numbered("short", 0, 300+5*minute, 50, 500)), 7) {
				s.Produce(client, records...)
			}
			testbed.ExpectSame(t, s.Read("events", 0, int64(300+20*minute)), some)
			if took := time.Since(started); took > 2*time.Second {
				t.Errorf("in minute %d hot traffic took %v", minute, took)
			}
			if minute > 0 {
				started = time.Now()
				if err := readCold(s, "events", 0); !errors.Is(err, kerr.KafkaStorageError) || !kerr.IsRetriable(err) {
					t.Errorf("in minute %d a cold read is answered with %v", minute, err)
				}
				if took := time.Since(started); took > 30*time.Second {
					t.Errorf("in minute %d a cold read heard of it after %v", minute, took)
				}
			}
			s.Sleep(time.Until(began.Add(time.Duration(minute+10) * time.Minute)))
			waited := time.Since(began).Seconds()
			if lag := metricTotal(s, `firn_tier_upload_lag_seconds{topic="events"}`); lag < waited-65 || lag > waited+65 {
				t.Errorf("after %v s the lag is %v s", waited, lag)
			}
		}
		if now := s.OffsetAt("events", testbed.EarliestLocal); now != local {
			t.Errorf("local records up to %d went without being in the bucket", now)
		}
		if bytes := metricTotal(s, `kafka_server_brokertopicmetrics_remotecopylagbytes{topic="events"}`); bytes < 100_000 {
			t.Errorf("the lag is %v bytes", bytes)
		}
		if start := s.OffsetAt("short", testbed.Earliest); start <= remoteEnd+1 || start < 400 {
			t.Errorf("of the topic that keeps ten minutes the log starts at %d, the bucket had it up to %d", start, remoteEnd)
		}
		s.Bucket.SetRules()
		s.AwaitRemoteOnly("events")
		if lag := metricTotal(s, `kafka_server_brokertopicmetrics_remotecopylagbytes{topic="events"}`); lag != 0 {
			t.Errorf("the lag is %v bytes when everything has sunk", lag)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.Read("short", 0, s.OffsetAt("short", testbed.Earliest))
	})
}

// readCold consumes from an offset that only the bucket has, until there are records or the consumer is told why not.
func readCold(s *testbed.Scenario, topic string, offset int64) error {
	s.Helper()
	client := s.Client(kgo.KeepRetryableFetchErrors(), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Ctx(), time.Minute)
	defer cancel()
	for _, failed := range client.PollFetches(ctx).Errors() {
		return failed.Err
	}
	return nil
}

// TestOutageFillsDisk: the reserve refuses producers before the disk is full. When the bucket is back, the disk
// empties into it and they go on, all without a hand.
//
//suite:compat
func TestOutageFillsDisk(t *testing.T) {
	testbed.InScenario(t, 61, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		s.Disks.Files.SetFreeBytes(400_000) // of which 65 536 are the reserve
		producer := s.Client()
		var err error
		for next := 300; err == nil && next < 20_000; next += 7 {
			some := testbed.Numbered("events", 0, next, 7, 100)
			for i, record := range some {
				record.Timestamp = time.UnixMilli(900_000_000_000 + 1000*int64(next+i))
			}
			ctx, cancel := context.WithTimeout(s.Ctx(), 30*time.Second)
			if err = producer.ProduceSync(ctx, some...).FirstErr(); err == nil {
				sent = append(sent, some...)
			}
			cancel()
			s.Sleep(100 * time.Millisecond)
		}
		if !errors.Is(err, context.DeadlineExceeded) { // the client has tried again and again until then
			t.Fatalf("a full disk is told of with %v", err)
		}
		if len(sent) < 1000 {
			t.Errorf("only %d records found room, then %v", len(sent), err)
		}
		if rejected := metricTotal(s, "firn_storage_reserve_refusals_total"); rejected == 0 {
			t.Error("no producer was refused because of the reserve")
		}
		local := s.OffsetAt("events", testbed.EarliestLocal)
		testbed.ExpectSame(t, s.Read("events", 0, local), sent[local:])
		s.Sleep(time.Hour)
		s.Bucket.SetRules()
		s.AwaitRemoteOnly("events")
		s.Sleep(time.Minute) // the files go a minute after their segments
		sent = append(sent, s.ProduceTimed("events", len(sent), 300)...)
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
	})
}

// metricTotal reads one series, whose name includes any labels.
func metricTotal(s *testbed.Scenario, name string) float64 {
	s.Helper()
	_, page := s.Ask("GET", "/metrics")
	for line := range strings.Lines(page) {
		if value, found := strings.CutPrefix(line, name+" "); found {
			return testbed.Try(strconv.ParseFloat(strings.TrimSpace(value), 64)).OrFail(s.T)
		}
	}
	s.Fatalf("there is no %s", name)
	return 0
}

// A new replica cannot append until it has read producers and epochs from the bucket. It stays out of the ISR meanwhile,
// so the reassignment keeps the replicas that can.
//
// Reassignment and unreachable bucket: the reassignment waits, and the old replicas keep accepting writes.
//
//suite:compat
func TestOutageAllowsWritesToIdlePartitionAfterReassignment(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=10000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(time.Minute) // all of it is in the bucket
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.MoveReplicas("t", 0, 3, 2)
		c.Sleep(10 * time.Minute)
		p := c.Partition("t")
		if reason, err := c.RejectedBy(int(p.Leader), "t"); err != nil {
			t.Errorf("%+v refuses a record: %v (%s)", p, err, reason)
		}
		c.BreakBucket(nil)
		c.Sleep(time.Minute)
		c.AwaitReplicas("t", 0, 3, 2)
	})
}

// A partition of __consumer_offsets without any group is not a lost one: its new leader needs no checkpoint.
//
// Leader change and unreachable bucket: writes and offset commits continue. The exception is a __consumer_offsets
// partition that is still empty because no leader has loaded it: a new leader that has not been running and in the ISR
// since its creation cannot tell empty from lost, and waits for the bucket.
func TestOutageAllowsNewGroupToCommitAfterFailover(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "events", nil)
		coordinator := c.CoordinatorOf("g")
		for coordinator == 4 { // that node keeps the metadata
			c.MoveReplicas("__consumer_offsets", 0, 1, 2, 3)
			c.MoveReplicas("__consumer_offsets", 1, 1, 2, 3)
			c.Sleep(10 * time.Second)
			coordinator = c.CoordinatorOf("g")
		}
		c.Sleep(2 * time.Minute)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.Restart(coordinator)
		c.Sleep(time.Minute)
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		if err := testbed.CommitOffset(ctx, kadm.NewClient(c.Client()), 1); err != nil {
			t.Errorf("a minute after the restart of a broker the first commit of a group fails: %v", err)
		}
	})
}

// The offsets topic is created while a dead broker is not fenced yet, so its first leader never runs.
func TestOutageAllowsNewGroupToCommitIfFirstCoordinatorNeverRan(t *testing.T) {
	settings := []string{"offsets.topic.num.partitions=4", "offsets.topic.replication.factor=3"}
	testbed.BesideController(t, settings, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 3, 4}, "events", nil)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		c.Crash(machine.LoseNothing, 1)
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		admin := kadm.NewClient(c.ClientOf(4))
		admin.FindGroupCoordinators(ctx, "a")
		c.Sleep(time.Minute)
		if !slices.ContainsFunc(c.PartitionsBy(4, "__consumer_offsets"), func(p kadm.PartitionDetail) bool {
			return p.Replicas[0] == 1
		}) {
			t.Fatal("broker 1 was not the first leader of a partition")
		}
		var offsets kadm.Offsets
		offsets.AddOffset("events", 0, 1, -1)
		for _, group := range []string{"a", "b", "c", "d"} { // one for each partition
			ctx, cancel := testbed.RequestContext()
			if err := admin.CommitAllOffsets(ctx, group, offsets); err != nil {
				t.Errorf("the first commit of group %s fails: %v", group, err)
			}
			cancel()
		}
	})
}

// The partitions have one replica, and get new ones only after the bucket has become unreachable.
func TestOutageAllowsNewGroupToCommitAfterReassignment(t *testing.T) {
	testbed.BesideController(t, []string{"offsets.topic.replication.factor=1"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "events", nil)
		target := int32(c.CoordinatorOf("g")%3 + 1)
		c.Sleep(2 * time.Minute)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		for partition := range int32(2) {
			c.MoveReplicas("__consumer_offsets", partition, target)
			c.AwaitReplicas("__consumer_offsets", partition, target)
		}
		ctx, cancel := testbed.RequestContext()
		defer cancel()
		testbed.Must(t, testbed.CommitOffset(ctx, kadm.NewClient(c.Client()), 1))
	})
}

// The id of each failed upload stays in the metadata until the bucket is back, so retries must not reserve new ones.
//
//suite:compat
func TestOutageDoesNotGrowMetadata(t *testing.T) {
	quiet := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	testbed.InCluster(t, 1, 1, quiet, func(c *testbed.Cluster) {
		c.Begin(1)
		const partitions = 10
		c.CreateTopic("t", partitions, testbed.Tiered(nil))
		c.Sleep(time.Minute)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		defer c.BreakBucket(nil)
		for partition := range int32(partitions) {
			c.ProduceBatches("t", partition, 0, 700)
		}
		c.Sleep(time.Hour)
		before := c.Total("tier_gc_pending")
		c.Sleep(time.Hour)
		if after := c.Total("tier_gc_pending"); after > before+16*partitions {
			t.Errorf("%d partitions have %v pieces of garbage after an hour, and %v after two", partitions, before, after)
		}
		c.BreakBucket(nil)
		c.Within(2*time.Minute, "uploads resume", func() bool { return c.OffsetAt("t", partitions-1, testbed.LatestTiered) > 500 })
	})
}

// The bucket is away while B restarts. B serves what is local.
func TestOutageDuringNodeRestart(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		sent := c.ProduceBatches("events", 0, 0, 600)
		leader := c.LeaderOf("events", 0)
		refuse := objectstoretest.Refuse()
		c.BreakBucket(&refuse)
		c.Crash(machine.LoseSome, leader)
		begun := time.Now()
		c.Begin(leader)
		if took := time.Since(begun); took > 15*time.Second {
			t.Errorf("without the bucket a node takes %v to start", took)
		}
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, int64(len(sent))), sent)
		sent = append(sent, c.ProduceBatches("events", 0, 600, 100)...)
		c.BreakBucket(nil)
		testbed.ExpectSame(t, c.ReadTo("events", 0, 0, int64(len(sent))), sent)
	})
}

// The sizes are scaled down: a segment takes 86 seconds, like 1 GiB at 100 Mbit/s, or longer than its reservation.
//
//suite:compat
func TestOutageBacklogIsUploadedOverSlowLink(t *testing.T) {
	const partitions, segments, segmentBytes = 2, 4, 20_000
	timers := []string{"log.retention.check.interval.ms=300000", "remote.log.manager.task.interval.ms=30000"}
	for _, seconds := range []int64{86, 1000} {
		t.Run(fmt.Sprint(seconds), func(t *testing.T) {
			testbed.InCluster(t, 1, 0, timers, func(c *testbed.Cluster) {
				c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
				c.Begin(4)
				c.SlowUploads(4, segmentBytes/seconds)
				c.CreateTopic("t", partitions, map[string]string{
					"remote.storage.enable": "false", "internal.segment.bytes": fmt.Sprint(segmentBytes),
					"firn.remote.pack": "false",
				})
				client := c.Client()
				for partition := range int32(partitions) {
					for _, record := range testbed.Numbered("t", partition, 0, segments*18+1, 1000) {
						c.Produce(client, record)
					}
				}
				client.Close()
				c.Configure(4, "t", "remote.storage.enable=true")
				c.Sleep(time.Duration(partitions*(segments+1)*seconds) * time.Second) // no time for second attempts
				for i, partition := range c.TopicT().Partitions {
					if partition.Tier.End < segments*18 {
						t.Errorf("partition %d is uploaded up to offset %d", i, partition.Tier.End)
					}
				}
			})
		})
	}
}

// TestOutageDoesNotBlockClients has a bucket refuse everything for an hour, and then lose answers.
//
//suite:compat
func TestOutageDoesNotBlockClients(t *testing.T) {
	testbed.InScenario(t, 44, []string{testbed.BriefUndo}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		sent := s.ProduceTimed("events", 0, 300)
		s.AwaitRemoteOnly("events")
		objects := len(s.Objects())
		s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		began := time.Now()
		sent = append(sent, s.ProduceTimed("events", 300, 500)...)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("with the bucket away, producing took %v", took)
		}
		local := s.OffsetAt("events", testbed.EarliestLocal)
		testbed.ExpectSame(t, s.Read("events", 0, local), sent[local:])
		s.Sleep(time.Hour)
		if now := len(s.Objects()); now != objects {
			t.Errorf("%d objects, want %d", now, objects)
		}
		if now := s.OffsetAt("events", testbed.EarliestLocal); now != local {
			t.Errorf("local records up to %d went without being in the bucket", now)
		}
		s.Bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.Times(1, 3, objectstoretest.On(objectstore.OpPut)), Then: objectstoretest.LoseAnswer(),
		})
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.WaitUntil("the bucket is empty", func() bool { return len(s.Objects()) == 0 })
	})
}
