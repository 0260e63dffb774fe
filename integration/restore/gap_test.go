//go:build integration

package restore

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// gapCommits are committed offsets that give a topic its ceiling. No index reaches across the second gap.
var gapCommits = []int64{40, 1 << 33}

// loseByUndo makes t lose what a function writes.
func loseByUndo(c *testbed.Cluster, topic string, write func()) {
	for _, id := range c.Running() {
		c.Members[id].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
	}
	write()
	c.DeleteTopic(topic)
	c.UndoTopic(topic, `{"accept_loss":true}`)
	c.BreakBucket(nil)
	c.Sleep(5 * time.Second)
}

// withGap runs a test on t, which has kept 20 of 40 records.
func withGap(t *testing.T, body func(c *testbed.Cluster, kept []*kgo.Record, ceiling int64)) {
	for _, committed := range gapCommits {
		t.Run(fmt.Sprint(committed), func(t *testing.T) {
			testbed.WithFastTier(t, nil, func(c *testbed.Cluster) {
				kept := c.ProduceBatches("t", 0, 0, 20)
				c.AwaitUploadOfT()
				loseByUndo(c, "t", func() {
					c.ProduceBatches("t", 0, 20, 20)
					c.CommitOffsets("g", "t", committed)
				})
				testbed.ExpectEqual(t, "ceiling", c.CeilingOf("t"), committed+checkpoint.MinMargin)
				body(c, kept, c.CeilingOf("t"))
			})
		})
	}
}

func readerAt(c *testbed.Cluster, offset int64) *kgo.Client {
	return c.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(offset)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

func expectPolled(c *testbed.Cluster, reader *kgo.Client, want []*kgo.Record) {
	c.Helper()
	defer reader.Close()
	var got []*kgo.Record
	for ctx := c.Ctx(); len(got) < len(want); {
		fetches := reader.PollFetches(ctx)
		c.Must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	testbed.ExpectSame(c.T, got, want)
}

// Stored offsets and firn undo topic --accept-loss: new records skip the lost offsets, and a fetch in
// that gap waits for them.
func TestOffsetGapAfterLossyUndoDeliversEveryNewRecord(t *testing.T) {
	withGap(t, func(c *testbed.Cluster, kept []*kgo.Record, ceiling int64) {
		reader := readerAt(c, 40)
		c.Sleep(5 * time.Second)
		testbed.ExpectEqual(c.T, "end before the first new record", c.EndOf("t", 0), 20)
		c.ExpectOffset("g", "t", 20)
		leader := int(c.Partition("t").Leader)
		testbed.ExpectEqual(c.T, "above the ceiling", c.FetchAt(leader, "", ceiling+1).ErrorCode, kerr.OffsetOutOfRange.Code)
		c.Crash(machine.LoseAllUnsynced, leader) // the ceiling outlives its first leader
		c.Begin(leader)
		c.Sleep(30 * time.Second)
		added := c.ProduceBatches("t", 0, 20, 60)
		testbed.ExpectEqual(c.T, "first new offset", added[0].Offset, ceiling)
		expectPolled(c, reader, added)

		c.AwaitUploadOfT()
		testbed.ExpectEqual(c.T, "ceiling after the upload", c.CeilingOf("t"), 0)
		replicas := c.Partition("t").Replicas
		other := slices.DeleteFunc([]int32{1, 2, 3, 4}, func(id int32) bool { return slices.Contains(replicas, id) })[0]
		c.MoveReplicas("t", 0, other) // which reads from the bucket
		c.AwaitReplicas("t", 0, other)
		expectPolled(c, readerAt(c, 0), slices.Concat(kept, added))
		expectPolled(c, readerAt(c, ceiling-1), added)
	})
}

func TestOffsetGapFollowsEpochStartOnEveryReplica(t *testing.T) {
	withGap(t, func(c *testbed.Cluster, kept []*kgo.Record, _ int64) {
		c.BreakBucket(new(objectstoretest.Refuse()))
		added := c.ProduceBatches("t", 0, 20, 20)
		c.BreakBucket(nil)
		c.Configure(4, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.MoveReplicas("t", 0, 1, 2, 3) // a new follower starts at the remote end
		c.AwaitReplicas("t", 0, 1, 2, 3)
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Begin(1, 2, 3)
		c.Sleep(time.Minute)
		expectPolled(c, readerAt(c, 0), slices.Concat(kept, added))
		for id := 1; id <= 3; id++ {
			for _, replica := range c.Inspect(id).Replicas() {
				if replica.Topic == "t" {
					testbed.ExpectEqual(c.T, "start of the second epoch", replica.Epochs()[1].StartOffset, 20)
				}
			}
		}
	})
}

//suite:release
func TestOffsetGapIsPassedByDeleteRecordsAndRetention(t *testing.T) {
	withGap(t, func(c *testbed.Cluster, _ []*kgo.Record, ceiling int64) {
		c.Configure(4, "t", "firn.undo.ms=0")
		added := c.ProduceBatches("t", 0, 20, 20)
		c.Must(c.DeleteBelow(ceiling - 5))
		testbed.ExpectEqual(c.T, "log start offset", c.OffsetAt("t", 0, testbed.Earliest), ceiling-5)
		c.AwaitUploadOfT()
		c.MoveReplicas("t", 0, 1, 2, 3)
		c.AwaitReplicas("t", 0, 1, 2, 3)
		expectPolled(c, readerAt(c, ceiling-5), added)
		c.Configure(4, "t", "retention.ms=1000")
		c.Sleep(11 * time.Minute)
		testbed.ExpectEqual(c.T, "log start offset after retention", c.OffsetAt("t", 0, testbed.Earliest), ceiling+20)
	})
}

func TestOffsetGapDoesNotBlockSchemaRegistry(t *testing.T) {
	testbed.WithFastTier(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, testbed.SchemasTopic,
			map[string]string{"remote.storage.enable": "true", "cleanup.policy": "compact"})
		c.ServeRegistry(3)
		c.Restart(3)
		c.RegistersAs(3, "a", 1)
		c.Sleep(time.Minute)
		loseByUndo(c, testbed.SchemasTopic, func() {
			c.RegistersAs(3, "lost", 2)
			c.Configure(4, testbed.SchemasTopic, "firn.registry.managed=false")
		})
		c.ExpectSubjects(3, "a")
		for _, name := range []string{"b", "c"} {
			testbed.Try(c.TryRegister(3, name)).OrFail(t)
		}
		c.ExpectSubjects(3, "a", "b", "c")
		if end := c.EndOf(testbed.SchemasTopic, 0); end < checkpoint.MinMargin {
			t.Errorf("the topic ends at offset %d", end)
		}
	})
}

//suite:release
func TestOffsetGapIsCompactedMergedVerifiedAndReadInBulk(t *testing.T) {
	for _, committed := range gapCommits {
		for _, policy := range []string{"delete", "compact"} {
			t.Run(fmt.Sprint(committed, policy), func(t *testing.T) {
				testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
					s.CreateTopic("t", 1, testbed.Tiered(map[string]string{
						"cleanup.policy": policy, "min.cleanable.dirty.ratio": "0.01", "firn.remote.roll.ms": "1000",
					}))
					client := s.Client()
					write := func(key int) []*kgo.Record {
						records := testbed.Numbered("t", 0, key, 1, 100)
						s.Produce(client, records...)
						s.Sleep(3 * time.Second)
						return records
					}
					sent := slices.Concat(write(0), write(1))
					s.Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
					write(2)
					offsets := kadm.Offsets{}
					offsets.AddOffset("t", 0, committed, -1)
					testbed.Must(t, testbed.Try(s.Admin().CommitOffsets(s.Ctx(), "g", offsets)).OrFail(t).Error())
					testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "t")).OrFail(t)
					status, body := s.HTTP(http.MethodPost, view.PathUndoTopic+"/t", `{"accept_loss":true}`)
					testbed.ExpectEqual(t, body, status, http.StatusOK)
					s.Bucket.SetRules()
					client = s.Client()
					for key := range 20 {
						sent = append(sent, write(1+key)...)
					}
					s.Sleep(2 * time.Hour)
					if policy == "compact" {
						sent = slices.Delete(sent, 1, 2)
					}
					testbed.ExpectSame(t, s.ReadFrom("t", 0), sent)
					read := testbed.Try(s.BulkRead(s.SnapshotOf(s.Pin(view.PinRequest{Topic: "t"})), true)).OrFail(t)
					testbed.ExpectEqual(t, "records of a bulk read", read, testbed.FormatRecords(sent))
					testbed.ExpectEqual(t, "findings", len(s.Verify("depth=data").Findings), 0)
				})
			})
		}
	}
}

func TestOffsetGapThatWasSmallCausesNoLaterOffsetReuse(t *testing.T) {
	testbed.InScenario(t, 108, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		withUnuploadedRecords(s)
		stored := int64(500)
		for _, gap := range []int64{10, 20, 0} {
			s.LoseDisks()
			report, want := s.Restore(firn.RestoreOptions{OffsetGap: gap}), stored+gap
			if gap == 0 {
				want += checkpoint.MinMargin
			}
			if report.OffsetGap != gap || strings.Contains(report.OffsetGapWarning, "skips new records") != (gap > 0) {
				t.Errorf("with a gap of %d, the report has %d and %q", gap, report.OffsetGap, report.OffsetGapWarning)
			}
			testbed.ExpectEqual(t, "the reported offset", endOf(t, report, "events").NextOffset, want)
			sent := s.ProduceTimed("events", 500, 5) // too few for an upload
			testbed.ExpectEqual(t, "the first new offset", sent[0].Offset, want)
			stored = expectFrom(s, stored, sent)
			s.AwaitCheckpoint()
		}
	})
}

func TestOffsetGapIsValidated(t *testing.T) {
	testbed.InScenario(t, 109, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		withUnuploadedRecords(s)
		s.LoseDisks()
		for _, options := range []firn.RestoreOptions{{OffsetGap: -1}, {OffsetGap: 1<<30 + 1}, {OffsetGap: 5, ReuseOffsets: true}} {
			if _, err := s.TryRestore(options, s.Disks.Bucket); err == nil || !strings.Contains(err.Error(), "OffsetGap") {
				t.Errorf("%+v: %v", options, err)
			}
		}
	})
}
