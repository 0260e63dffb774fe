//go:build integration

package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// toLeader has the leader of topic t take ten records, with acks=1.
func toLeader(c *testbed.Cluster, first int) []*kgo.Record {
	c.Helper()
	client := c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	defer client.Close()
	sent := testbed.Numbered("t", 0, first, 10, 100)
	c.Produce(client, sent...)
	return sent
}

// diverge leaves node 2 as the leader of topic t, and node 3 cut off from it and in the ISR. Both logs end at 30, and
// differ from 20 on. Node 3 has fetched nothing new for a while. The records are those of node 2.
func diverge(c *testbed.Cluster) (sent []*kgo.Record) {
	c.Helper()
	c.CreateOn([]int{1, 2, 3}, "t", nil)
	sent = c.ProduceBatches("t", 0, 0, 20)
	c.Sleep(time.Second)
	c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
	c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
	toLeader(c, 1000)
	c.Sleep(3 * time.Second)
	c.Crash(machine.LoseNothing, 1)
	c.Sleep(12 * time.Second)
	if p := c.PartitionsBy(4, "t")[0]; p.Leader != 2 || len(p.ISR) != 2 {
		c.Fatalf("the partition is %+v", p)
	}
	return append(sent, toLeader(c, 20)...)
}

// RP-02: the offset that a follower asks for commits nothing while its log is another than the leader's.
func TestRP02AFollowerThatHasDivergedIsNotCaughtUp(t *testing.T) {
	testbed.BesideController(t, []string{fullSessions}, func(c *testbed.Cluster) {
		diverge(c)
		o := c.Operator(2)
		request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		request.ReplicaState.ID = 3
		wanted.FetchOffset, wanted.LastFetchedEpoch, wanted.PartitionMaxBytes = 30, 0, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{{
			TopicID: o.Describe("t").TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted},
		}}
		got := testbed.Try(testbed.Ask[*kmsg.FetchResponse](o, request)).OrFail(t).Topics[0].Partitions[0]
		if got.DivergingEpoch.EndOffset != 20 || got.HighWatermark != 20 {
			t.Errorf("the fetch of the follower is answered with %+v", got)
		}
		c.Heal()
		c.Within(20*time.Second, "the records are committed", func() bool { return c.OffsetAt("t", 0, testbed.Latest) == 30 })
	})
}

// RP-04: fetches that brought nothing do not make a follower forget the epoch of its last record.
func TestRP04AnIdleFollowerFindsThatItHasDiverged(t *testing.T) {
	testbed.BesideController(t, []string{fullSessions}, func(c *testbed.Cluster) {
		sent := diverge(c)
		c.Heal()
		sent = append(sent, c.ProduceBatches("t", 0, 30, 20)...)
		c.Stop(2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// RP-07: min.insync.replicas above the number of replicas asks for all of them.
func TestRP07TheMinimumOfTwoReplicasIsTwoAtMost(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "3"})
		_, err := rejectedBy(c, 1, "t")
		testbed.Must(t, err)
		c.Stop(2)
		if _, err := rejectedBy(c, 1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("with one of the two: %v", err)
		}
	})
}

// RP-08: with too few replicas in sync acks=all is refused at once, and who waits is told. It mends by itself.
func TestRP08TooFewReplicasAreInSync(t *testing.T) {
	testbed.BesideController(t, []string{"replica.lag.time.max.ms=4000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		load := newLoad(c, "t")
		load.during("t", func() {})
		c.Crash(machine.LoseNothing, 2, 3)
		load.sendSome("t")
		if _, err := rejectedBy(c, 1, "t"); !errors.Is(err, kerr.NotEnoughReplicasAfterAppend) {
			t.Errorf("a record that was appended before the ISR shrank: %v", err)
		}
		c.Sleep(15 * time.Second)
		size, begun := len(c.LogOf(1, "t", 0)), time.Now()
		if _, err := rejectedBy(c, 1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) || time.Since(begun) > time.Second ||
			len(c.LogOf(1, "t", 0)) != size {
			t.Errorf("a later record, after %v: %v", time.Since(begun), err)
		}
		c.Produce(c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), &kgo.Record{Topic: "t"})
		if end := c.OffsetAt("t", 0, testbed.Latest); end != 100 {
			t.Errorf("one replica has committed up to %d", end)
		}
		load.during("t", func() { c.Begin(2, 3) })
		records := c.Read("t", 0, 0)
		load.ledger.check(t, 0, records)
		if len(records) != len(load.sent)+2 {
			t.Errorf("%d records, want the %d of the stream and two more", len(records), len(load.sent))
		}
		expectOnceInOrder(t, slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Key == nil }), load.sent)
	})
}

// lookUp asks one node for an offset of topic t, under a replica id.
func lookUp(o *testbed.Operator, replica int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	o.C.Helper()
	request, wanted := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	request.ReplicaID, wanted.Timestamp = replica, timestamp
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	return testbed.Try(testbed.Ask[*kmsg.ListOffsetsResponse](o, request)).OrFail(o.C.T).Topics[0].Partitions[0]
}

// OF-05: a replica that has copied many batches at once finds by time what those find that got them one by one.
func TestOF05LookUpsAnswerTheSameOnEveryReplica(t *testing.T) {
	const consumer, debugging = -1, -2
	inReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 3, 2}, "t", map[string]string{"index.interval.bytes": "500", "remote.storage.enable": "false"})
		c.Stop(3)
		sent, client, first := testbed.Numbered("t", 0, 0, 300, 100), c.Client(), time.Now().UnixMilli()
		want := map[int64]int64{testbed.Earliest: 0, testbed.Latest: 300, testbed.MaxTimestamp: 270, first + 10: -1}
		for i, record := range slices.Backward(sent) { // several batches have each time
			record.Timestamp = time.UnixMilli(first + int64(i/30))
			want[record.Timestamp.UnixMilli()] = int64(i)
		}
		for batch := range slices.Chunk(sent, 7) {
			c.Produce(client, batch...)
		}
		c.Begin(3)
		c.AwaitInSync("t")
		expect := func(id int, replica int32) {
			o := c.Operator(id)
			for timestamp, offset := range want {
				if got := lookUp(o, replica, timestamp); got.ErrorCode != 0 || got.Offset != offset {
					t.Errorf("node %d finds for time %d: %+v, want offset %d", id, timestamp, got, offset)
				}
			}
		}
		for _, id := range c.Running() {
			expect(id, debugging)
		}
		if got := lookUp(c.Operator(3), consumer, testbed.Latest); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower answers a consumer with %+v", got)
		}
		c.Stop(1)
		c.Sleep(time.Second)
		expect(3, consumer)
	})
}

func TestME05ReplicationFactorsInACluster(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"default.replication.factor=3"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		for _, test := range []struct{ asked, want int }{{4, 0}, {0, 0}, {2, 2}, {-1, 3}} {
			topic := fmt.Sprint("t", test.asked)
			_, err := c.Admin().CreateTopic(c.Ctx(), 1, int16(test.asked), nil, topic)
			if test.want == 0 {
				if !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("%d replicas: %v", test.asked, err)
				}
				continue
			}
			testbed.Must(t, err)
			if p := c.PartitionsBy(1, topic)[0]; len(p.Replicas) != test.want || len(p.ISR) != test.want {
				t.Errorf("%d replicas: %+v", test.asked, p)
			}
		}
	})
}

// atEachNode has an operator at each node do something again and again, until stop is called.
func atEachNode(c *testbed.Cluster, pause time.Duration, do func(o *testbed.Operator)) (stop func()) {
	var working sync.WaitGroup
	var stopped atomic.Bool
	for _, id := range c.Running() {
		o := c.Operator(id)
		working.Go(func() {
			for ; !stopped.Load(); time.Sleep(pause) {
				do(o)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		working.Wait()
	}
	c.Cleanup(stop)
	return stop
}

// ME-10: whenever a node answers during a rolling restart, it lists all partitions, also those without a leader.
func TestME10ARollingRestartHidesNoPartition(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "three", 6)
		c.CreateTopic("one", 6, nil)
		var leaderless atomic.Int64
		stop := atEachNode(c, 20*time.Millisecond, func(o *testbed.Operator) {
			for _, name := range []string{"one", "three"} {
				answer, err := testbed.Ask[*kmsg.MetadataResponse](o, testbed.MetadataByName(name, [16]byte{}, 0))
				if err != nil {
					return // it does not run
				}
				if topic := answer.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 6 {
					t.Errorf("node %d tells of %s: %+v", o.Number, name, topic)
				}
				for _, p := range answer.Topics[0].Partitions {
					if name == "one" && p.Leader < 0 && p.ErrorCode == kerr.LeaderNotAvailable.Code {
						leaderless.Add(1)
					} else if p.Leader < 0 || p.ErrorCode != 0 {
						t.Errorf("node %d tells of %s: %+v", o.Number, name, p)
					}
				}
			}
		})
		for _, id := range c.Running() {
			c.Stop(id)
			c.Sleep(time.Second)
			c.Begin(id)
			c.AwaitInSync("three")
		}
		stop()
		if leaderless.Load() == 0 {
			t.Error("no partition was seen without a leader")
		}
	})
}

// ME-14: three controllers end at once, again and again, while topics change. What was acknowledged stays.
func TestME14ThreeControllersAreKilledAgainAndAgain(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		history, randoms := &topicHistory{}, map[int]*rand.Rand{}
		for _, id := range c.Running() {
			randoms[id] = rand.New(rand.NewPCG(c.Seed, uint64(id)))
		}
		var round atomic.Int64
		stop := atEachNode(c, 500*time.Millisecond, func(o *testbed.Operator) {
			change := randomChange(randoms[o.Number])
			change.Topic = fmt.Sprintf("t-%d-%d", o.Number, round.Load()/2) // short histories, each over a crash
			history.do(o.Number, change, func() testbed.TopicOutcome { return o.Change(change) })
		})
		for i := range 20 {
			c.Create(1+i%3, fmt.Sprint("kept-", i))
			c.Crash([]machine.Loss{machine.LoseNothing, machine.LoseSome}[i%2], 1, 2, 3)
			c.Begin(1, 2, 3)
			c.Sleep(time.Second + upTo(c.Random, time.Second))
			round.Add(1)
		}
		stop()
		c.Agree()
		history.check(t)
		for i := range 20 {
			if !c.HasTopic(1, fmt.Sprint("kept-", i)) {
				t.Errorf("the topic that was created right before crash %d is gone", i)
			}
		}
	})
}
