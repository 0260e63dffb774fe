//go:build integration

package readreplica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/segment"
)

func TestAReplicaFollowsMergesAndCompaction(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "firn.undo.ms=0", "min.cleanable.dirty.ratio=0")
		w.upload("a1", "b1", "a2", "c1", "d1", "e1", "f1", "g1", "h1")
		r := w.replica()
		consumer := r.Client(kgo.ConsumeTopics("orders"))
		all := "0:a1 1:b1 2:a2 3:c1 4:d1 5:e1 6:f1 7:g1 8:h1"
		w.Equal("records", w.Poll(consumer), all)

		_, err := w.source.Admin().AlterBrokerConfigs(w.Ctx(),
			[]kadm.AlterConfig{{Name: "firn.tier.merge.bytes", Value: new("1048576")}})
		w.Must(err)
		for begun := time.Now(); r.partition().Tier.Segments == 9; time.Sleep(time.Minute) {
			w.Equal("the source has not merged in time", time.Since(begun) > 2*time.Hour, false)
		}
		w.Equal("merged records", r.Read("orders"), all)

		w.Must(w.source.Alter("orders", "cleanup.policy", "compact"))
		w.upload("i1")
		time.Sleep(time.Minute)
		w.Equal("compacted records", r.Read("orders"), all[5:]+" 9:i1")
		w.Equal("the consumer's further records", w.Poll(consumer), "9:i1")
	})
}

// Read replica and merges, compaction: consumers continue, and a read of a replaced object is repeated.
func TestAReadThatMissesAnObjectDoesNotWaitForThePoll(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "firn.undo.ms=0", "min.cleanable.dirty.ratio=0")
		w.upload("a1 a2", "b1")
		r := w.replica("firn.attach.poll.ms=3600000")
		w.Must(w.source.Alter("orders", "cleanup.policy", "compact"))
		time.Sleep(w.Takes(2*time.Minute, 30*time.Minute))
		w.Equal("error code", r.Fetch("orders", 0, time.Second).ErrorCode, 0)
		w.Equal("records", r.Read("orders"), "1:a2 2:b1")
	})
}

// Read replica and retention, undo of records: it shows the source's log start offset, which may move back.
func TestAReplicaFollowsDeletedRecordsAndTheirUndo(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a", "b c")
		r := w.replica()
		_, err := w.source.Admin().DeleteRecords(w.Ctx(), testbed.At("orders", 0, 2))
		w.Must(err)
		settle()
		w.Equal("records", r.Read("orders"), "2:c")
		w.Equal("error code", r.Fetch("orders", 1, 0).ErrorCode, kerr.OffsetOutOfRange.Code)
		first, err := r.Admin().ListOffsetsAfterMilli(w.Ctx(), 0, "orders")
		latest, maxErr := r.Admin().ListMaxTimestampOffsets(w.Ctx(), "orders")
		w.Must(err, maxErr)
		w.Equal("offsets by time", []int64{first["orders"][0].Offset, latest["orders"][0].Offset}, "[2 2]")

		w.source.Post(view.PathUndoRecords+"/orders", "{}")
		settle()
		w.Equal("records after the undo", r.Read("orders"), "0:a 1:b 2:c")
		w.Must(w.source.Alter("orders", "retention.ms", "1000"))
		w.Eventually("the source's log start offset", func() any { return w.source.Fetch("orders", 3, 0).LogStartOffset }, 3)
		settle()
		w.Equal("log start offset after retention", r.Fetch("orders", 3, 0).LogStartOffset, 3)
	})
}

func TestObjectsThatArriveAfterTheirCheckpointAreRetried(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a", "b")
		id, _ := w.source.Image().TopicInfo("orders")
		w.source.Stop()
		putBack := w.withhold(w.keys(id.ID.Hex())[1])
		r := w.replica()
		w.Equal("error code", r.Fetch("orders", 1, time.Second).ErrorCode, kerr.KafkaStorageError.Code)
		putBack()
		w.Equal("records", r.Read("orders"), "0:a 1:b")

		putBack = w.withhold(w.keys("/meta/ckpt/")[1:]...)
		r.Stop()
		r.start()
		settle()
		w.Equal("records while only an older checkpoint is listed", r.Read("orders"), "0:a 1:b")
		w.Equal("the status names the cause", strings.Contains(r.status().Error, "no longer lists"), true)
		putBack()
		settle()
		w.Equal("error", r.status().Error, "")
	})
}

func TestSegmentsThatNoCheckpointNamesAreFoundAndKept(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 2)
		w.upload("a")
		poll := w.Takes(2*time.Second, 20*time.Second) // 30 of them must outlast the next steps
		running, older := w.replica(fmt.Sprint("firn.attach.poll.ms=", poll.Milliseconds())), len(w.keys("/meta/ckpt/"))
		w.seen.SetRules(reject(""))
		w.source.create("later", 1)
		settle()
		later := w.keys("/meta/ckpt/")[older:]
		w.source.Bucket.SetRules(rejectCheckpoints()...)
		w.upload("b")
		w.source.Stop()
		putBack := w.withhold(later...)
		w.seen.SetRules()

		w.Equal("records at a new replica", w.replica().Read("orders"), "0:a 1:b")
		w.Equal("records before the source is taken to be silent", running.Read("orders"), "0:a")
		time.Sleep(30 * poll)
		w.Equal("records afterwards", running.Read("orders"), "0:a 1:b")
		w.Equal("topics", running.Topics(), "[orders]")
		putBack()
		settle()
		w.Equal("topics of the later checkpoint", running.Topics(), "[later orders]")
		w.Equal("records with its lower end", running.Read("orders"), "0:a 1:b")
	})
}

// Read replica and restore of the source: consumers and groups continue.
func TestAReplicaFollowsARestoreOfItsSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		r, old := w.replica(), w.source.Image().ClusterID
		consumer := r.Client(kgo.ConsumeTopics("orders"))
		w.Equal("records", w.Poll(consumer), "0:a 1:b")
		r.Commit("group", "orders", 0, 1)
		w.source.Stop()
		w.source = w.newSource("restored", w.bucket).restore(old)
		w.upload("c") // its offset is the old end plus the smallest margin, and sorts as text
		w.Equal("further records", w.Poll(consumer), "1000002:c")
		w.Equal("the group's records", r.Read("orders", kgo.ConsumerGroup("group")), "1000002:c 1:b")
		w.Equal("leader epoch", r.partition().Epoch, w.source.partition().Epoch+1) // one more at the first new segment
		_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		w.Equal("ids", r.status().Cluster+r.status().Current, old.Hex()+w.source.Image().ClusterID.Hex())
		w.Equal("records at a new replica", w.replica().Read("orders"), "0:a 1000002:c 1:b")
	})
}

// Read replica and undo of a topic: the topic returns with the replica's committed offsets.
func TestTopicsAreFollowedByTheirIDs(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		r := w.replica()
		r.Commit("group", "orders", 0, 1)
		w.source.DeleteTopic("orders")
		w.orders("new")
		w.Equal("the recreated topic", r.Read("orders"), "0:new")
		w.Equal("offsets", r.Committed("group"), "[]")
		r.Stop()
		r.start()
		w.source.Post(view.PathUndoTopic+"/orders", `{"as":"old"}`)
		settle()
		w.Equal("the group's records after the undo", r.Read("old", kgo.ConsumerGroup("group")), "1:b")

		_, err := w.source.Admin().CreatePartitions(w.Ctx(), 1, "orders")
		w.Must(err)
		w.source.Write("orders", 1, "added")
		w.source.DeleteTopic("old")
		time.Sleep(w.Takes(2*time.Minute, 30*time.Minute))
		w.Equal("records of both partitions", r.Read("orders"), "0:added 0:new")
		w.Equal("topics", r.Topics(), "[orders]")
		w.Equal("deleted topics after the due time", len(slices.Collect(r.Image().DeletedTopics())), 0)
	})
}

func TestANameInUseIsReportedAndNotTaken(t *testing.T) {
	run(t, func(w *world) {
		settle()
		r := w.replica()
		r.create("orders", 1)
		r.Write("orders", 0, "own")
		w.orders("a")
		skipped := r.status().Skipped
		w.Equal("a conflict is reported", len(skipped) == 1 && skipped[0].Conflict && skipped[0].Topic == "orders", true)
		w.Equal("records", r.Read("orders"), "0:own")
		r.DeleteTopic("orders")
		settle()
		w.Equal("records once the name is free", r.Read("orders"), "0:a")
		w.Equal("skipped topics", r.status().Skipped, "[]")
	})
}

// Read replica and newer source: it serves what it has, and reports that it needs an upgrade.
func TestANewerFormatLeavesTheReplicaServing(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("attachment_upgrade_needed", "bucket_ahead") // the source has not written the checkpoint
		w.orders("a")
		r, cluster := w.replica(), w.source.Image().ClusterID
		root := checkpoint.Root{ClusterID: cluster, Index: 1 << 40}
		_, err := w.bucket.PutIfAbsent(w.Ctx(), root.Key(), segment.Trailer{Kind: segment.KindCheckpoint, Version: 200}.AppendTo(nil))
		w.Must(err)
		settle()
		for _, r := range []*host{r, w.replica()} {
			w.Equal("records", r.Read("orders"), "0:a")
			w.Equal("newer format", r.status().NewerFormat, true)
		}
	})
}

func TestAnIdleReplicaSendsAtMostTenRequestsAMinute(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 50)
		w.upload("a")
		w.source.Stop()
		r := w.replica("firn.attach.poll.ms=10000")
		for minute := range 12 {
			before := w.requests.Load()
			time.Sleep(time.Minute)
			if sent := w.requests.Load() - before; sent > 10 && minute != 4 { // when it rolls forward, once
				t.Errorf("%d requests in minute %d", sent, minute)
			}
		}
		w.Equal("partitions", r.status().PartitionCount, 50)
	})
}

func TestAConsumerDoesNotRecreateATopicThatTheSourceHasDeleted(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r := w.replica("auto.create.topics.enable=true")
		w.source.DeleteTopic("orders")
		settle()
		r.Client(kgo.ConsumeTopics("orders", "own"), kgo.AllowAutoTopicCreation())
		time.Sleep(time.Second)
		w.Equal("topics", r.Topics(), "[own]")
		w.source.Post(view.PathUndoTopic+"/orders", "{}")
		settle()
		w.Equal("records after the undo", r.Read("orders"), "0:a")
	})
}

func TestANameConflictCostsNoRequests(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("attachment_topics_skipped")
		w.source.create("taken", 1)
		w.orders("a")
		w.source.Bucket.SetRules(rejectCheckpoints()...)
		w.upload("b")
		w.source.Stop()
		r := w.replica("firn.attach=", "firn.attach.poll.ms=10000")
		r.create("taken", 1)
		_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
		w.Must(err)
		settle()
		before := w.requests.Load()
		time.Sleep(time.Minute)
		if sent := w.requests.Load() - before; sent > 10 {
			w.Errorf("%d requests in a minute", sent)
		}
		w.Equal("records", r.Read("orders"), "0:a 1:b")
	})
}
