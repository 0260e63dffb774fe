//go:build integration

package integration

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const byRack = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"

func rackOf(id int) string { return fmt.Sprint("rack ", id) }

// inRacks plays a scenario with three nodes that run, each in a rack of its own.
func inRacks(t *testing.T, settings []string, body func(c *cluster)) {
	t.Helper()
	inCluster(t, 1, 3, settings, func(c *cluster) {
		for id := 1; id <= 3; id++ {
			c.member(id).settings = []string{"broker.rack=" + rackOf(id)}
		}
		c.begin(1, 2, 3)
		body(c)
	})
}

// rackReader is a consumer of topic t that notes which node it has its records from.
type rackReader struct {
	c      *cluster
	client *kgo.Client
	source atomic.Int32
}

func (c *cluster) readerIn(rack string, options ...kgo.Opt) *rackReader {
	r := &rackReader{c: c}
	r.client = c.client(append(options, kgo.Rack(rack), kgo.WithHooks(r), kgo.FetchMaxWait(time.Second),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(0)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	return r
}

func (r *rackReader) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	r.source.Store(from.NodeID)
}

// expect reads the next records, which must come from a node within a time.
func (r *rackReader) expect(want []*kgo.Record, from int, within time.Duration) {
	r.c.t.Helper()
	var got []*kgo.Record
	begun, ctx := time.Now(), r.c.context()
	for len(got) < len(want) {
		fetches := r.client.PollFetches(ctx)
		must(r.c.t, fetches.Err())
		got = append(got, fetches.Records()...)
	}
	expectSame(r.c.t, got, want)
	if took, source := time.Since(begun), int(r.source.Load()); source != from || took > within {
		r.c.t.Fatalf("the records came from node %d after %v, want node %d within %v", source, took, from, within)
	}
}

// fetchAt asks one node for records of topic t, as a consumer in a rack.
func (c *cluster) fetchAt(id int, rack string, offset int64) kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	request.Rack, request.MinBytes, request.MaxWaitMillis = rack, 1, 100
	wanted.FetchOffset, wanted.PartitionMaxBytes = offset, 1<<20
	request.Topics = []kmsg.FetchRequestTopic{{
		TopicID: o.describe("t").TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted},
	}}
	return try(ask[*kmsg.FetchResponse](o, request)).orFail(c.t).Topics[0].Partitions[0]
}

func TestConsumersReadInTheirRack(t *testing.T) {
	inRacks(t, []string{byRack}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", nil)
		sent := c.batches("t", 0, 0, 100)
		c.readerIn("").expect(sent, 1, time.Second)
		c.readerIn("elsewhere").expect(sent, 1, time.Second)
		c.readerIn(rackOf(1)).expect(sent, 1, time.Second)
		second, third := c.readerIn(rackOf(2)), c.readerIn(rackOf(3), kgo.DisableFetchSessions())
		second.expect(sent, 2, 500*time.Millisecond)
		third.expect(sent, 3, 500*time.Millisecond)
		for i := range 5 { // a follower learns at once that a record is committed
			c.sleep(1100 * time.Millisecond)
			sent = c.batches("t", 0, 100+i, 1)
			second.expect(sent, 2, 10*lan)
			third.expect(sent, 3, 10*lan)
		}

		if got := c.fetchAt(2, "", 0); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower answers a consumer without a rack with code %d", got.ErrorCode)
		}
		if got := c.fetchAt(2, rackOf(2), 1000); got.ErrorCode != 0 || got.PreferredReadReplica != 1 {
			t.Errorf("past the end a follower answers %+v", got)
		}
		if got := c.fetchAt(1, rackOf(2), 1000); got.ErrorCode != kerr.OffsetOutOfRange.Code {
			t.Errorf("past the end the leader answers %+v", got)
		}
	})
}

func TestTheSelectorOfTheLeaderDecidesWhereConsumersRead(t *testing.T) {
	inRacks(t, nil, func(c *cluster) {
		c.members[3].settings = append(c.members[3].settings, byRack)
		c.restart(3)
		c.createOn([]int{1, 3, 2}, "t", nil)
		reader := c.readerIn(rackOf(2))
		reader.expect(c.batches("t", 0, 0, 20), 1, time.Second)
		if got := c.fetchAt(2, rackOf(2), 0); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower without a selector answers with code %d", got.ErrorCode)
		}
		c.restart(1)
		c.inSync("t")
		reader.expect(c.batches("t", 0, 20, 20), 2, 10*time.Second)
	})
}

func TestAFollowerGivesConsumersOnlyWhatIsCommitted(t *testing.T) {
	inRacks(t, []string{byRack}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", nil)
		producer := c.client(kgo.TransactionalID("writer"))
		reader := c.readerIn(rackOf(2), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		var sent []*kgo.Record
		for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			must(t, producer.BeginTransaction())
			sent = numbered("t", 0, 10*i, 10, 10)
			c.produce(producer, sent...)
			c.sleep(2 * time.Second)
			must(t, producer.EndTransaction(c.context(), end))
		}
		reader.expect(sent, 2, time.Second)

		c.network.Partition(host(1), host(3))
		extra := numbered("t", 0, 20, 1, 10)[0]
		c.produce(c.clientOf(1, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), extra)
		if got := c.fetchAt(2, rackOf(2), extra.Offset); got.ErrorCode != 0 || len(got.RecordBatches) > 0 {
			t.Errorf("above the high watermark a follower answers %+v", got)
		}
		c.heal()
	})
}

func TestAConsumerLeavesAFollowerThatIsOutOfSync(t *testing.T) {
	for _, test := range []struct {
		name              string
		controls, fromAll bool
	}{
		{name: "cut off from its leader"},
		{name: "cut off from all, so that it does not hear of it", fromAll: true},
		{name: "the controller, cut off from all", controls: true, fromAll: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inRacks(t, []string{byRack}, func(c *cluster) {
				third := c.controller()
				leader, follower := c.others(third)[0], c.others(third)[1]
				if test.controls {
					follower, third = third, follower
				}
				c.brokers = []string{address(leader)}
				c.createOn([]int{leader, follower, third}, "t", nil)
				sent := c.batches("t", 0, 0, 20)
				reader := c.readerIn(rackOf(follower))
				reader.expect(sent, follower, time.Second)
				c.network.Partition(host(leader), host(follower))
				within := 5 * time.Second
				if test.fromAll { // it leaves the ISR early, and notices that only after a session
					c.cut(follower)
					within = 9 * time.Second
				}
				reader.expect(c.batches("t", 0, 20, 20), leader, within)
				c.heal()
				c.inSync("t")
				reader.client.ForceMetadataRefresh()
				c.sleep(5 * time.Second)
				reader.expect(c.batches("t", 0, 40, 20), follower, time.Second)
			})
		})
	}
}

func TestAnyReplicaAnswersFromTheBucket(t *testing.T) {
	inRacks(t, []string{byRack}, func(c *cluster) {
		third := c.controller()
		leader, behind := c.others(third)[0], c.others(third)[1]
		c.createOn([]int{leader, behind, third}, "t", tiered(nil))
		c.network.Partition(host(leader), host(behind))
		sent := c.batches("t", 0, 0, 600)
		c.sleep(time.Minute)
		c.readerIn(rackOf(third)).expect(sent, third, time.Second)
		remoteEnd := c.offsetAt("t", 0, latestTiered) + 1
		got := c.fetchAt(behind, rackOf(behind), 200)
		if len(got.RecordBatches) == 0 || !slices.Equal(got.RecordBatches, c.fetchAt(leader, "", 200).RecordBatches) ||
			got.HighWatermark != remoteEnd {
			t.Errorf("a replica without records answers code %d, %d bytes, high watermark %d; the remote end is %d",
				got.ErrorCode, len(got.RecordBatches), got.HighWatermark, remoteEnd)
		}
		if got := c.fetchAt(behind, rackOf(behind), remoteEnd); int(got.PreferredReadReplica) != leader {
			t.Errorf("at the remote end it answers %+v", got)
		}
		c.heal()
	})
}
