package api

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	widePartitions = 2*partitionsAtOnce + 1
	// remoteWait is such that the three rounds of a request take longer than the node's timeout of a second.
	remoteWait = 410 * time.Millisecond
)

// newWideNode has a topic whose partitions have two records each, which only the object store has.
func newWideNode(t *testing.T) *testNode {
	n := newTestNode(t, nil)
	id := n.createTopic("wide", widePartitions, "remote.storage.enable", "true")
	for i := range int32(widePartitions) {
		n.produce("wide", i, "a", "b")
		log := must(must(n.replicas.Partition(kafka.TopicPartition{Topic: "wide", Partition: i})).Log())
		check(t, log.Roll())
		n.commitRemote(kafka.TopicIDPartition{ID: id, Partition: i}, 0, 2)
		must(log.MoveLocalStart(2, "test"))
	}
	n.remote.byTime, n.remote.found = storage.TimestampOffset{Offset: 1, Timestamp: 1001}, true
	n.remote.wait = func(ctx context.Context, _ kafka.TopicIDPartition) error { return retry.Sleep(ctx, remoteWait) }
	return n
}

// listWide returns for how many partitions each error code came back, and how long that took.
func (n *testNode) listWide(timestamp int64, timeoutMs int32) (codes map[kafka.Errno]int, took time.Duration) {
	n.t.Helper()
	request, begun := kmsg.NewPtrListOffsetsRequest(), time.Now()
	request.TimeoutMillis, request.Topics = timeoutMs, []kmsg.ListOffsetsRequestTopic{{Topic: "wide"}}
	for i := range int32(widePartitions) {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: i, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}
	codes = map[kafka.Errno]int{}
	for i, got := range ask[*kmsg.ListOffsetsResponse](n, request, 11).Topics[0].Partitions {
		if got.Partition != int32(i) || (got.Offset == 1) != (got.ErrorCode == 0) {
			n.t.Errorf("result %d: %+v", i, got)
		}
		codes[kafka.Errno(got.ErrorCode)]++
	}
	return codes, time.Since(begun)
}

func TestTheTieredPartitionsOfAListOffsetsRequestAreSearchedInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newWideNode(t)
		flows := map[any]bool{}
		n.handlers.options.WithFlow = func(ctx context.Context, key any) context.Context {
			flows[key] = true
			return ctx
		}
		for _, timestamp := range []int64{1001, replica.TimestampMax} {
			if codes, took := n.listWide(timestamp, 0); codes[kafka.None] != widePartitions || took != 3*remoteWait {
				t.Errorf("time %d: %v after %v", timestamp, codes, took)
			}
		}
		if len(flows) != 2 {
			t.Errorf("two requests had %d flows", len(flows))
		}
		if codes, took := n.listWide(1001, 500); codes[kafka.None] != partitionsAtOnce ||
			codes[kafka.RequestTimedOut] != widePartitions-partitionsAtOnce || took != 500*time.Millisecond {
			t.Errorf("with the request's own timeout: %v after %v", codes, took)
		}
		n.remote.wait = func(ctx context.Context, tp kafka.TopicIDPartition) error {
			if tp.Partition == 0 {
				return retry.Sleep(ctx, time.Hour)
			}
			return nil
		}
		if codes, took := n.listWide(1001, 0); codes[kafka.None] != widePartitions-1 ||
			codes[kafka.RequestTimedOut] != 1 || took != time.Second {
			t.Errorf("with one look-up that hangs: %v after %v", codes, took)
		}
	})
}

func TestThePartitionsOfADeleteRecordsRequestAreCutInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newWideNode(t)
		var busy sync.Map
		n.remote.wait = func(ctx context.Context, tp kafka.TopicIDPartition) error {
			if _, twice := busy.LoadOrStore(tp, true); twice {
				t.Errorf("%s is cut twice at a time", tp)
			}
			defer busy.Delete(tp)
			return retry.Sleep(ctx, remoteWait)
		}
		asked := kmsg.DeleteRecordsRequestTopic{Topic: "wide"}
		for i := range int32(widePartitions) {
			asked.Partitions = append(asked.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: i, Offset: 1})
		}
		asked.Partitions = append(asked.Partitions,
			kmsg.DeleteRecordsRequestTopicPartition{Partition: widePartitions - 1, Offset: 2})
		request, begun := kmsg.NewPtrDeleteRecordsRequest(), time.Now()
		request.Topics = append(request.Topics, asked)
		results := ask[*kmsg.DeleteRecordsResponse](n, request, 2).Topics[0].Partitions
		for i, want := range asked.Partitions {
			if got := results[i]; got.Partition != want.Partition || got.ErrorCode != 0 || got.LowWatermark != want.Offset {
				t.Errorf("result %d: %+v", i, got)
			}
		}
		if took := time.Since(begun); took >= 5*remoteWait { // three rounds, and the repeated partition
			t.Errorf("it took %v", took)
		}
	})
}
