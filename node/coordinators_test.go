package node

import (
	"context"
	"fmt"
	"maps"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
)

// clusterClient connects from the host "client" to a cluster that startSeveral has started.
func clusterClient(t *testing.T, memory *network.Memory, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers("n1:9092", "n2:9092", "n3:9092"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return memory.Host("client").Dial(ctx, address)
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// inCluster runs a test in a bubble with three nodes and a client.
func inCluster(t *testing.T, test func(ctx context.Context, t *testing.T, memory *network.Memory, admin *kadm.Client)) {
	t.Helper()
	withSeveral(t, func(t *testing.T, memory *network.Memory, _ []*Node) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		client := clusterClient(t, memory)
		defer client.Close()
		admin := kadm.NewClient(client)
		if _, err := admin.CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		test(ctx, t, memory, admin)
	})
}

// Coordinators are spread over the brokers, and so are the partitions that they have to do with.
func TestTransactionsAndGroupsReachOverBrokers(t *testing.T) {
	inCluster(t, func(ctx context.Context, t *testing.T, memory *network.Memory, admin *kadm.Client) {
		want := map[string]int{}
		for i := range 6 {
			id, commit := fmt.Sprint("id-", i), i != 2
			transact(ctx, t, memory, id, commit)
			time.Sleep(time.Second) // markers follow the answer, and a list of all offsets lacks a first one until then
			offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), "group of "+id)
			if got, found := offsets.Lookup("t", 1); err != nil || found != commit || found && got.At != 7 {
				t.Errorf("offsets of %s, committed %t: %+v, %v", id, commit, offsets, err)
			}
			if commit {
				want[id] = 3
			}
		}
		if diff := cmp.Diff(want, committedRecords(ctx, t, memory, 15)); diff != "" {
			t.Error(diff)
		}
		coordinators := map[int32]bool{}
		for _, one := range admin.FindTxnCoordinators(ctx, "id-0", "id-1", "id-2", "id-3", "id-4", "id-5") {
			coordinators[one.NodeID] = true
		}
		if len(coordinators) != 3 {
			t.Errorf("the coordinators are on %v", coordinators)
		}
		for i := range 6 {
			group := fmt.Sprint("group-", i)
			if err := admin.CommitAllOffsets(ctx, group, kadm.OffsetsFromRecords(kgo.Record{Topic: "t", Offset: int64(i)})); err != nil {
				t.Fatal(err)
			}
			offsets, err := admin.FetchOffsets(ctx, group)
			if got, ok := offsets.Lookup("t", 0); err != nil || !ok || got.At != int64(i+1) {
				t.Errorf("%s: %+v, %v", group, offsets, err)
			}
		}
	})
}

// A transaction is committed while a broker with a part of it is cut off from the others. That part ends when the broker
// is back.
func TestATransactionEndsWhenTheLastOfItsBrokersIsBack(t *testing.T) {
	inCluster(t, func(ctx context.Context, t *testing.T, memory *network.Memory, admin *kadm.Client) {
		transact(ctx, t, memory, "id-0", true) // makes the topics of the coordinators
		topics, err := admin.ListTopics(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		away, id := topics["t"].Partitions[0].Leader, ""
		for i := 1; id == ""; i++ {
			candidate := fmt.Sprint("id-", i)
			found := admin.FindTxnCoordinators(ctx, candidate)[candidate]
			group := admin.FindGroupCoordinators(ctx, "group of "+candidate)["group of "+candidate]
			if found.Err == nil && group.Err == nil && found.NodeID != away && group.NodeID != away {
				id = candidate
			}
		}
		cut := func(change func(a, b string)) {
			for other := range int32(3) {
				if other+1 != away {
					change(fmt.Sprint("n", away), fmt.Sprint("n", other+1))
				}
			}
		}
		transactThen(ctx, t, memory, id, true, func() { cut(memory.Partition) })
		time.Sleep(30 * time.Second)
		described, err := admin.DescribeTransactions(ctx, id)
		if got := described[id]; err != nil || got.State != "PrepareCommit" || len(got.Topics["t"]) != 1 {
			t.Errorf("while broker %d is away: %+v, %v", away, got, err)
		}
		cut(memory.Heal)
		if diff := cmp.Diff(map[string]int{"id-0": 3, id: 3}, committedRecords(ctx, t, memory, 6)); diff != "" {
			t.Error(diff)
		}
	})
}

// transact writes a record to each partition of t, and commits offset 7 of t-1 for a group, in a transaction.
func transact(ctx context.Context, t *testing.T, memory *network.Memory, id string, commit bool) {
	t.Helper()
	transactThen(ctx, t, memory, id, commit, func() {})
}

// transactThen does something before it ends the transaction.
func transactThen(ctx context.Context, t *testing.T, memory *network.Memory, id string, commit bool, before func()) {
	t.Helper()
	producer := clusterClient(t, memory, kgo.TransactionalID(id))
	defer producer.Close()
	producerID, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for partition := range int32(3) {
		record := &kgo.Record{Topic: "t", Partition: partition, Value: []byte(id)}
		if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	topics, err := kadm.NewClient(producer).ListTopics(ctx, "t")
	if err != nil {
		t.Fatal(err)
	}
	offsets := kmsg.NewPtrTxnOffsetCommitRequest()
	offsets.TransactionalID, offsets.Group, offsets.ProducerID, offsets.ProducerEpoch = id, "group of "+id, producerID, epoch
	offsets.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 1, Offset: 7, LeaderEpoch: -1}},
	}}
	for code := int16(kafka.CoordinatorLoadInProgress); code != 0; {
		answer, err := offsets.RequestWith(ctx, producer)
		if err != nil {
			t.Fatal(err)
		}
		code = answer.Topics[0].Partitions[0].ErrorCode
		if err := kerr.ErrorForCode(code); code != 0 && !kerr.IsRetriable(err) {
			t.Fatal(err)
		}
	}
	before()
	if err := producer.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
		t.Fatal(err)
	}
}

// committedRecords reads that many committed records of t, and counts them by their values.
func committedRecords(ctx context.Context, t *testing.T, memory *network.Memory, count int) map[string]int {
	t.Helper()
	consumer := clusterClient(t, memory, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer consumer.Close()
	read := map[string]int{}
	for count > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%v after %v", err, maps.Clone(read))
		}
		fetches.EachRecord(func(r *kgo.Record) {
			read[string(r.Value)]++
			count--
		})
	}
	return read
}
