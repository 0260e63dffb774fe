package readreplica

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/segment"
)

func TestWritesAreRejectedAtOnceWithTheSourcesName(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r, source := w.replica(), w.source.image().ClusterID.Hex()
		admin, begun := r.admin(), time.Now()
		w.rejected(w.send(r.client(), "orders", 0, "x"), kerr.InvalidTopicException, "")
		w.rejected(r.alter("orders", "retention.ms", "1"), kerr.PolicyViolation, source)
		deleted, _ := admin.DeleteTopic(w.ctx(), "orders")
		w.rejected(fmt.Errorf("%s: %w", deleted.ErrMessage, deleted.Err), kerr.PolicyViolation, source)
		added, _ := admin.CreatePartitions(w.ctx(), 1, "orders")
		w.rejected(fmt.Errorf("%s: %w", added["orders"].ErrMessage, added.Error()), kerr.PolicyViolation, source)
		validated, _ := admin.ValidateCreatePartitions(w.ctx(), 1, "orders")
		w.rejected(validated.Error(), kerr.PolicyViolation, "")
		cut, _ := admin.DeleteRecords(w.ctx(), at("orders", 0, 1))
		w.rejected(cut.Error(), kerr.PolicyViolation, "")
		w.equal("a client has retried", time.Since(begun) > time.Second, false)

		r.create("results", 1)
		producer := r.client(kgo.TransactionalID("job"))
		w.must(producer.BeginTransaction(), w.send(producer, "results", 0, "aborted"))
		w.rejected(w.send(producer, "orders", 0, "x"), kerr.InvalidTopicException, "")
		w.must(producer.EndTransaction(w.ctx(), kgo.TryAbort))
		w.must(producer.BeginTransaction(), w.send(producer, "results", 0, "kept"), producer.EndTransaction(w.ctx(), kgo.TryCommit))
		w.equal("own records", r.read("results", kgo.FetchIsolationLevel(kgo.ReadCommitted())), "2:kept")

		w.must(r.alter("orders", "firn.export.interval.ms", "60000"), w.source.alter("orders", "retention.ms", "-1"))
		settle()
		topic, _ := r.image().Heading("orders")
		w.equal("settings", topic.Configs, "map[firn.export.interval.ms:60000 remote.storage.enable:true retention.ms:-1]")
		w.equal("records", r.read("orders"), "0:a")
	})
}

func TestBrokersShareThePartitionsAndElectionsEndNoEpoch(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 6)
		w.upload("a b")
		w.source.newEpoch()
		w.upload("c")
		first := w.member(1).start()
		consumer := first.client(kgo.ConsumeTopics("orders"))
		w.equal("records", w.poll(consumer), "0:a 1:b 2:c")
		leaders := func() map[kafka.BrokerID]int {
			count := map[kafka.BrokerID]int{}
			topic, _ := first.image().Topic("orders")
			for _, p := range topic.Partitions {
				count[p.Leader]++
			}
			return count
		}
		w.seen.SetRules(refuse("")) // so nothing can be copied
		second, third := w.member(2).start(), w.member(3).start()
		settle()
		w.equal("leaders", leaders(), "map[1:2 2:2 3:2]")
		w.seen.SetRules()
		w.upload("d")
		w.equal("records from another broker", w.poll(consumer), "3:d")

		w.network.Kill(second.name)
		w.upload("e", "f")
		w.equal("leaders after a crash", leaders(), "map[1:3 3:3]")
		w.equal("records after a crash", w.poll(consumer), "4:e 5:f")
		w.equal("the replica has had more elections", first.partition().Epoch > w.source.partition().Epoch, true)
		for epoch, end := range []int{2, 6, 6} {
			ends, err := first.admin().OffsetForLeaderEpoch(w.ctx(), kadm.OffsetForLeaderEpochRequest{"orders": {0: int32(epoch)}})
			w.must(err)
			w.equal(fmt.Sprint("end of epoch ", epoch), ends["orders"][0].EndOffset, end)
		}

		moved, err := first.admin().AlterPartitionAssignments(w.ctx(), kadm.AlterPartitionAssignmentsReq{
			"orders": {0: {3}, 1: {3}, 2: {3}, 3: {3}, 4: {3}, 5: {3}},
		})
		w.must(err, moved.Error())
		w.upload("g")
		w.equal("leaders after a reassignment", leaders(), "map[3:6]")
		moved, _ = first.admin().AlterPartitionAssignments(w.ctx(), kadm.AlterPartitionAssignmentsReq{"orders": {0: {1, 3}}})
		w.rejected(moved.Error(), kerr.InvalidReplicaAssignment, "")
		third.stop()
		time.Sleep(time.Second)
		w.equal("leaders after a shutdown", leaders(), "map[1:6]")
	})
}

func TestAFetchBeyondTheEndWaits(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		r := w.replica()
		r.commit("group", "orders", 0, 3)
		consumer := r.client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("group"))
		w.equal("records", w.poll(consumer), "")
		begun := time.Now()
		w.equal("error code", r.fetch("orders", 3, time.Second).ErrorCode, 0)
		w.equal("it has waited", time.Since(begun) >= time.Second, true)
		w.source.write("orders", 0, "b c d")
		w.equal("high watermark", r.fetch("orders", 3, 30*time.Second).HighWatermark, 4)
		w.equal("it has ended with the upload", time.Since(begun) < 10*time.Second, true)
		w.equal("records after the upload", w.poll(consumer), "3:d")
	})
}

func TestTransactionsAppearPartitionByPartitionAndNeverAborted(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 2)
		settle()
		topic, _ := w.source.image().Heading("orders")
		w.source.own.SetRules(refuse(segment.Prefix(w.source.image().ClusterID, kafka.TopicIDPartition{ID: topic.ID, Partition: 1})))
		consumer := w.replica().client(kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		producer := w.source.client(kgo.TransactionalID("job"))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			w.must(producer.BeginTransaction(), w.send(producer, "orders", 0, "first"), w.send(producer, "orders", 1, "second"))
			settle()
			w.equal("open or aborted records", w.poll(consumer), "")
			w.must(producer.EndTransaction(w.ctx(), end))
		}
		settle()
		w.equal("records of the uploaded partition", w.poll(consumer), "2:first")
		w.source.own.SetRules()
		time.Sleep(2 * time.Minute)
		w.equal("records of the other one", w.poll(consumer), "2:second")
	})
}

func TestAGroupBeginsAtTheSourcesCommitAndIsThenTheReplicas(t *testing.T) {
	run(t, func(w *world) {
		w.source.create("orders", 2)
		w.source.write("orders", 1, "x y")
		commitAll := func(first, second int64) {
			for _, group := range []string{"joins", "commits", "watched"} {
				w.source.commit(group, "orders", 0, first)
				w.source.commit(group, "orders", 1, second)
			}
		}
		commitAll(1, 50)
		w.upload("a b c")
		r := w.replica()
		w.equal("offsets, at most the end", r.committed("watched"), "[orders-0@1 orders-1@2]")
		w.equal("records", r.read("orders", kgo.ConsumerGroup("joins"), kgo.DisableAutoCommit()), "1:b 2:c")
		r.commit("commits", "orders", 0, 0)
		commitAll(3, 1)
		settle()
		w.equal("a group that was only described", r.committed("watched"), "[orders-0@3 orders-1@1]")
		w.equal("a group that had a member", r.committed("joins"), "[orders-0@1 orders-1@2]")
		w.equal("a group that has committed", r.committed("commits"), "[orders-0@0 orders-1@2]")
		_, err := w.source.admin().DeleteGroup(w.ctx(), "watched")
		w.must(err)
		settle()
		w.equal("a group that the source has deleted", r.committed("watched"), "[]")
	})
}

func TestTheOnlyBrokerReturnsWithAnEmptyDisk(t *testing.T) {
	run(t, func(w *world) {
		w.orders("a")
		controller := w.member(1)
		controller.settings = append(controller.settings, "process.roles=controller", "listeners=CONTROLLER://r1:9093")
		controller.start()
		broker := w.member(2).start()
		settle()
		w.equal("records", broker.read("orders"), "0:a")
		broker.stop()
		broker.disks = machine.NewDisks()
		broker.start()
		settle()
		w.equal("leader", broker.partition().Leader, 2)
		w.equal("records afterwards", broker.read("orders"), "0:a")
	})
}
