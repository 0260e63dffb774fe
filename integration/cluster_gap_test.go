//go:build integration

package integration

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// gapCommits are committed offsets that give a topic its ceiling. No index reaches across the second gap.
var gapCommits = []int64{40, 1 << 33}

func (c *cluster) ceilingOf(name string) int64 {
	if topic, found := c.inspect(4).Image().Topic(name); found && topic.Partitions[0].Tier != nil {
		return topic.Partitions[0].Tier.Ceiling
	}
	return 0
}

// loseByUndo makes t lose what a function writes.
func (c *cluster) loseByUndo(topic string, write func()) {
	for _, id := range c.running() {
		c.members[id].bucket.SetRules(objectstore.Rule{When: segmentPuts(), Then: objectstore.Refuse()})
	}
	write()
	c.deleteTopic(topic)
	c.undoTopic(topic, `{"accept_loss":true}`)
	c.breakBucket(nil)
	c.sleep(5 * time.Second)
}

// withGap runs a test on t, which has kept 20 of 40 records.
func withGap(t *testing.T, body func(c *cluster, kept []*kgo.Record, ceiling int64)) {
	for _, committed := range gapCommits {
		t.Run(fmt.Sprint(committed), func(t *testing.T) {
			withFastTier(t, nil, func(c *cluster) {
				kept := c.batches("t", 0, 0, 20)
				c.awaitUploadOfT()
				c.loseByUndo("t", func() {
					c.batches("t", 0, 20, 20)
					c.standsAt("g", "t", committed)
				})
				expectEqual(t, "ceiling", c.ceilingOf("t"), committed+checkpoint.MinMargin)
				body(c, kept, c.ceilingOf("t"))
			})
		})
	}
}

func (c *cluster) readerAt(offset int64) *kgo.Client {
	return c.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(offset)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

func (c *cluster) expectPolled(reader *kgo.Client, want []*kgo.Record) {
	c.t.Helper()
	defer reader.Close()
	var got []*kgo.Record
	for ctx := c.context(); len(got) < len(want); {
		fetches := reader.PollFetches(ctx)
		must(c.t, fetches.Err())
		got = append(got, fetches.Records()...)
	}
	expectSame(c.t, got, want)
}

func TestAReaderWithAStoredOffsetGetsEveryNewRecordAfterALossyUndo(t *testing.T) {
	withGap(t, func(c *cluster, kept []*kgo.Record, ceiling int64) {
		reader := c.readerAt(40)
		c.sleep(5 * time.Second)
		expectEqual(c.t, "end before the first new record", c.endOf("t", 0), 20)
		c.expectOffset("g", "t", 20)
		leader := int(c.partition("t").Leader)
		expectEqual(c.t, "above the ceiling", c.fetchAt(leader, "", ceiling+1).ErrorCode, kerr.OffsetOutOfRange.Code)
		c.crash(loseAllUnsynced, leader) // the ceiling outlives its first leader
		c.begin(leader)
		c.sleep(30 * time.Second)
		added := c.batches("t", 0, 20, 60)
		expectEqual(c.t, "first new offset", added[0].Offset, ceiling)
		c.expectPolled(reader, added)

		c.awaitUploadOfT()
		expectEqual(c.t, "ceiling after the upload", c.ceilingOf("t"), 0)
		replicas := c.partition("t").Replicas
		other := slices.DeleteFunc([]int32{1, 2, 3, 4}, func(id int32) bool { return slices.Contains(replicas, id) })[0]
		c.moveReplicas("t", 0, other) // which reads from the bucket
		c.awaitReplicas("t", 0, other)
		c.expectPolled(c.readerAt(0), slices.Concat(kept, added))
		c.expectPolled(c.readerAt(ceiling-1), added)
	})
}

func TestEveryReplicaStartsTheNewEpochBeforeTheGap(t *testing.T) {
	withGap(t, func(c *cluster, kept []*kgo.Record, _ int64) {
		c.breakBucket(new(objectstore.Refuse()))
		added := c.batches("t", 0, 20, 20)
		c.breakBucket(nil)
		c.configure(4, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.moveReplicas("t", 0, 1, 2, 3) // a new follower starts at the remote end
		c.awaitReplicas("t", 0, 1, 2, 3)
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.begin(1, 2, 3)
		c.sleep(time.Minute)
		c.expectPolled(c.readerAt(0), slices.Concat(kept, added))
		for id := 1; id <= 3; id++ {
			for _, replica := range c.inspect(id).Replicas() {
				if replica.Topic == "t" {
					expectEqual(c.t, "start of the second epoch", replica.Epochs()[1].StartOffset, 20)
				}
			}
		}
	})
}

func TestDeleteRecordsAndRetentionPassAGap(t *testing.T) {
	withGap(t, func(c *cluster, _ []*kgo.Record, ceiling int64) {
		c.configure(4, "t", "firn.undo.ms=0")
		added := c.batches("t", 0, 20, 20)
		must(c.t, c.deleteBelow(ceiling-5))
		expectEqual(c.t, "log start offset", c.offsetAt("t", 0, earliest), ceiling-5)
		c.awaitUploadOfT()
		c.moveReplicas("t", 0, 1, 2, 3)
		c.awaitReplicas("t", 0, 1, 2, 3)
		c.expectPolled(c.readerAt(ceiling-5), added)
		c.configure(4, "t", "retention.ms=1000")
		c.sleep(11 * time.Minute)
		expectEqual(c.t, "log start offset after retention", c.offsetAt("t", 0, earliest), ceiling+20)
	})
}

func TestTheRegistryWritesAcrossAGap(t *testing.T) {
	withFastTier(t, nil, func(c *cluster) {
		c.createOn([]int{1}, schemasTopic,
			map[string]string{"remote.storage.enable": "true", "cleanup.policy": "compact"})
		c.serveRegistry(3)
		c.restart(3)
		c.registersAs(3, "a", 1)
		c.sleep(time.Minute)
		c.loseByUndo(schemasTopic, func() {
			c.registersAs(3, "lost", 2)
			c.configure(4, schemasTopic, "firn.registry.managed=false")
		})
		c.expectSubjects(3, "a")
		for _, name := range []string{"b", "c"} {
			try(c.tryRegister(3, name)).orFail(t)
		}
		c.expectSubjects(3, "a", "b", "c")
		if end := c.endOf(schemasTopic, 0); end < checkpoint.MinMargin {
			t.Errorf("the topic ends at offset %d", end)
		}
	})
}

func TestAGapIsCompactedMergedVerifiedAndReadInBulk(t *testing.T) {
	for _, committed := range gapCommits {
		for _, policy := range []string{"delete", "compact"} {
			t.Run(fmt.Sprint(committed, policy), func(t *testing.T) {
				run(t, 1, nil, func(s *scenario) {
					s.createTopic("t", 1, tiered(map[string]string{
						"cleanup.policy": policy, "min.cleanable.dirty.ratio": "0.01", "firn.remote.roll.ms": "1000",
					}))
					client := s.client()
					write := func(key int) []*kgo.Record {
						records := numbered("t", 0, key, 1, 100)
						s.produce(client, records...)
						s.sleep(3 * time.Second)
						return records
					}
					sent := slices.Concat(write(0), write(1))
					s.bucket.SetRules(objectstore.Rule{When: segmentPuts(), Then: objectstore.Refuse()})
					write(2)
					offsets := kadm.Offsets{}
					offsets.AddOffset("t", 0, committed, -1)
					must(t, try(s.admin().CommitOffsets(s.context(), "g", offsets)).orFail(t).Error())
					try(s.admin().DeleteTopic(s.context(), "t")).orFail(t)
					status, body := s.send(http.MethodPost, view.PathUndoTopic+"/t", `{"accept_loss":true}`)
					expectEqual(t, body, status, http.StatusOK)
					s.bucket.SetRules()
					client = s.client()
					for key := range 20 {
						sent = append(sent, write(1+key)...)
					}
					if s.sleep(2 * time.Hour); policy == "compact" {
						sent = slices.Delete(sent, 1, 2)
					}
					expectSame(t, s.everything("t", 0), sent)
					read := try(s.bulkRead(s.snapshotOf(s.pinned(view.PinRequest{Topic: "t"})), true)).orFail(t)
					expectEqual(t, "records of a bulk read", read, printedRecords(sent))
					expectEqual(t, "findings", len(s.verified("depth=data").Findings), 0)
				})
			})
		}
	}
}
