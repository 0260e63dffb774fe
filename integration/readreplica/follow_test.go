package readreplica

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/segment"
)

func TestAReplicaFollowsMergesAndCompaction(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "firn.undo.ms=0", "min.cleanable.dirty.ratio=0")
		w.upload("a1", "b1", "a2", "c1", "d1", "e1", "f1", "g1", "h1")
		r := w.replica()
		consumer := r.client(kgo.ConsumeTopics("orders"))
		all := "0:a1 1:b1 2:a2 3:c1 4:d1 5:e1 6:f1 7:g1 8:h1"
		w.equal("records", w.poll(consumer), all)

		_, err := w.source.admin().AlterBrokerConfigs(w.ctx(),
			[]kadm.AlterConfig{{Name: "firn.tier.merge.bytes", Value: new("1048576")}})
		w.must(err)
		for begun := time.Now(); r.partition().Tier.Segments == 9; time.Sleep(time.Minute) {
			w.equal("the source has not merged in time", time.Since(begun) > 2*time.Hour, false)
		}
		w.equal("merged records", r.read("orders"), all)

		w.must(w.source.alter("orders", "cleanup.policy", "compact"))
		w.upload("i1")
		time.Sleep(time.Minute)
		w.equal("compacted records", r.read("orders"), all[5:]+" 9:i1")
		w.equal("the consumer's further records", w.poll(consumer), "9:i1")
	})
}

func TestAReadThatMissesAnObjectDoesNotWaitForThePoll(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 1, "firn.undo.ms=0", "min.cleanable.dirty.ratio=0")
		w.upload("a1 a2", "b1")
		r := w.replica("firn.attach.poll.ms=3600000")
		w.must(w.source.alter("orders", "cleanup.policy", "compact"))
		time.Sleep(2 * time.Minute)
		w.equal("error code", r.fetch("orders", 0, time.Second).ErrorCode, 0)
		w.equal("records", r.read("orders"), "1:a2 2:b1")
	})
}

func TestAReplicaFollowsDeletedRecordsAndTheirUndo(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a", "b c")
		r := w.replica()
		_, err := w.source.admin().DeleteRecords(w.ctx(), at("orders", 0, 2))
		w.must(err)
		settle()
		w.equal("records", r.read("orders"), "2:c")
		w.equal("error code", r.fetch("orders", 1, 0).ErrorCode, kerr.OffsetOutOfRange.Code)
		first, err := r.admin().ListOffsetsAfterMilli(w.ctx(), 0, "orders")
		latest, maxErr := r.admin().ListMaxTimestampOffsets(w.ctx(), "orders")
		w.must(err, maxErr)
		w.equal("offsets by time", []int64{first["orders"][0].Offset, latest["orders"][0].Offset}, "[2 2]")

		w.source.post(view.PathUndoRecords+"/orders", "{}")
		settle()
		w.equal("records after the undo", r.read("orders"), "0:a 1:b 2:c")
		w.must(w.source.alter("orders", "retention.ms", "1000"))
		settle()
		w.equal("log start offset after retention", r.fetch("orders", 3, 0).LogStartOffset, 3)
	})
}

func TestObjectsThatArriveAfterTheirCheckpointAreRetried(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a", "b")
		id, _ := w.source.image().Heading("orders")
		w.source.stop()
		putBack := w.withhold(w.keys(id.ID.Hex())[1])
		r := w.replica()
		w.equal("error code", r.fetch("orders", 1, time.Second).ErrorCode, kerr.KafkaStorageError.Code)
		putBack()
		w.equal("records", r.read("orders"), "0:a 1:b")

		putBack = w.withhold(w.keys("/meta/ckpt/")[1:]...)
		r.stop()
		r.start()
		settle()
		w.equal("records while only an older checkpoint is listed", r.read("orders"), "0:a 1:b")
		w.equal("the status names the cause", strings.Contains(r.status().Error, "no longer lists"), true)
		putBack()
		settle()
		w.equal("error", r.status().Error, "")
	})
}

func TestSegmentsThatNoCheckpointNamesAreFoundAndKept(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 2)
		w.upload("a")
		running, older := w.replica("firn.attach.poll.ms=2000"), len(w.keys("/meta/ckpt/"))
		w.seen.SetRules(refuse(""))
		w.source.create("later", 1)
		settle()
		later := w.keys("/meta/ckpt/")[older:]
		w.source.own.SetRules(refuse("/meta/"))
		w.upload("b")
		w.source.stop()
		putBack := w.withhold(later...)
		w.seen.SetRules()

		w.equal("records at a new replica", w.replica().read("orders"), "0:a 1:b")
		w.equal("records before the source is taken to be silent", running.read("orders"), "0:a")
		time.Sleep(time.Minute)
		w.equal("records afterwards", running.read("orders"), "0:a 1:b")
		w.equal("topics", running.topics(), "[orders]")
		putBack()
		settle()
		w.equal("topics of the later checkpoint", running.topics(), "[later orders]")
		w.equal("records with its lower end", running.read("orders"), "0:a 1:b")
	})
}

func TestAReplicaFollowsARestoreOfItsSource(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		r, old := w.replica(), w.source.image().ClusterID
		consumer := r.client(kgo.ConsumeTopics("orders"))
		w.equal("records", w.poll(consumer), "0:a 1:b")
		r.commit("group", "orders", 0, 1)
		w.source.stop()
		w.source = w.newSource("restored", w.bucket).restore(old)
		w.upload("c")
		w.equal("further records", w.poll(consumer), "2:c")
		w.equal("the group's records", r.read("orders", kgo.ConsumerGroup("group")), "1:b 2:c")
		w.equal("leader epoch", r.partition().Epoch, w.source.partition().Epoch)
		_, err := r.attachments().Attach(w.ctx(), attach.Request{URL: sourceURL})
		w.must(err)
		w.equal("ids", r.status().Cluster+r.status().Current, old.Hex()+w.source.image().ClusterID.Hex())
		w.equal("records at a new replica", w.replica().read("orders"), "0:a 1:b 2:c")
	})
}

func TestTopicsAreFollowedByTheirIDs(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a b")
		r := w.replica()
		r.commit("group", "orders", 0, 1)
		w.source.deleteTopic("orders")
		w.orders("new")
		w.equal("the recreated topic", r.read("orders"), "0:new")
		w.equal("offsets", r.committed("group"), "[]")
		r.stop()
		r.start()
		w.source.post(view.PathUndoTopic+"/orders", `{"as":"old"}`)
		settle()
		w.equal("the group's records after the undo", r.read("old", kgo.ConsumerGroup("group")), "1:b")

		_, err := w.source.admin().CreatePartitions(w.ctx(), 1, "orders")
		w.must(err)
		w.source.write("orders", 1, "added")
		w.source.deleteTopic("old")
		time.Sleep(2 * time.Minute)
		w.equal("records of both partitions", r.read("orders"), "0:added 0:new")
		w.equal("topics", r.topics(), "[orders]")
		w.equal("deleted topics after the due time", len(slices.Collect(r.image().DeletedTopics())), 0)
	})
}

func TestANameInUseIsReportedAndNotTaken(t *testing.T) {
	run(t, func(w *world) {
		settle()
		r := w.replica()
		r.create("orders", 1)
		r.write("orders", 0, "own")
		w.orders("a")
		skipped := r.status().Skipped
		w.equal("a conflict is reported", len(skipped) == 1 && skipped[0].Conflict && skipped[0].Topic == "orders", true)
		w.equal("records", r.read("orders"), "0:own")
		r.deleteTopic("orders")
		settle()
		w.equal("records once the name is free", r.read("orders"), "0:a")
		w.equal("skipped topics", r.status().Skipped, "[]")
	})
}

func TestANewerFormatLeavesTheReplicaServing(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r, cluster := w.replica(), w.source.image().ClusterID
		root := checkpoint.Root{ClusterID: cluster, Index: 1 << 40}
		_, err := w.bucket.PutIfAbsent(w.ctx(), root.Key(), segment.Trailer{Kind: segment.KindCheckpoint, Version: 200}.AppendTo(nil))
		w.must(err)
		settle()
		for _, r := range []*host{r, w.replica()} {
			w.equal("records", r.read("orders"), "0:a")
			w.equal("newer format", r.status().NewerFormat, true)
		}
	})
}

func TestAnIdleReplicaSendsAtMostTenRequestsAMinute(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 50)
		w.upload("a")
		w.source.stop()
		r := w.replica("firn.attach.poll.ms=10000")
		for minute := range 12 {
			before := w.requests.Load()
			time.Sleep(time.Minute)
			if sent := w.requests.Load() - before; sent > 10 && minute != 4 { // when it rolls forward, once
				t.Errorf("%d requests in minute %d", sent, minute)
			}
		}
		w.equal("partitions", r.status().PartitionCount, 50)
	})
}

func TestAConsumerDoesNotRecreateATopicThatTheSourceHasDeleted(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r := w.replica("auto.create.topics.enable=true")
		w.source.deleteTopic("orders")
		settle()
		r.client(kgo.ConsumeTopics("orders", "own"), kgo.AllowAutoTopicCreation())
		time.Sleep(time.Second)
		w.equal("topics", r.topics(), "[own]")
		w.source.post(view.PathUndoTopic+"/orders", "{}")
		settle()
		w.equal("records after the undo", r.read("orders"), "0:a")
	})
}

func TestANameConflictCostsNoRequests(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("taken", 1)
		w.orders("a")
		w.source.own.SetRules(refuse("/meta/"))
		w.upload("b")
		w.source.stop()
		r := w.replica("firn.attach=", "firn.attach.poll.ms=10000")
		r.create("taken", 1)
		_, err := r.attachments().Attach(w.ctx(), attach.Request{URL: sourceURL})
		w.must(err)
		settle()
		before := w.requests.Load()
		time.Sleep(time.Minute)
		if sent := w.requests.Load() - before; sent > 10 {
			w.Errorf("%d requests in a minute", sent)
		}
		w.equal("records", r.read("orders"), "0:a 1:b")
	})
}
