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
)

// toLeader has the leader of topic t take ten records, with acks=1.
func (c *cluster) toLeader(first int) []*kgo.Record {
	c.t.Helper()
	client := c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	defer client.Close()
	sent := numbered("t", 0, first, 10, 100)
	c.produce(client, sent...)
	return sent
}

// diverge leaves node 2 as the leader of topic t, and node 3 cut off from it and in the ISR. Both logs end at 30, and
// differ from 20 on. Node 3 has fetched nothing new for a while. The records are those of node 2.
func (c *cluster) diverge() (sent []*kgo.Record) {
	c.t.Helper()
	c.createOn([]int{1, 2, 3}, "t", nil)
	sent = c.batches("t", 0, 0, 20)
	c.sleep(time.Second)
	c.network.Partition(host(1), host(2))
	c.network.Partition(host(2), host(3))
	c.toLeader(1000)
	c.sleep(3 * time.Second)
	c.crash(loseNothing, 1)
	c.sleep(12 * time.Second)
	if p := c.partitionsBy(4, "t")[0]; p.Leader != 2 || len(p.ISR) != 2 {
		c.t.Fatalf("the partition is %+v", p)
	}
	return append(sent, c.toLeader(20)...)
}

// RP-02: the offset that a follower asks for commits nothing while its log is another than the leader's.
func TestRP02AFollowerThatHasDivergedIsNotCaughtUp(t *testing.T) {
	besideController(t, []string{fullSessions}, func(c *cluster) {
		c.diverge()
		o := c.operator(2)
		request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		request.ReplicaState.ID = 3
		wanted.FetchOffset, wanted.LastFetchedEpoch, wanted.PartitionMaxBytes = 30, 0, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{{
			TopicID: o.describe("t").TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted},
		}}
		got := try(ask[*kmsg.FetchResponse](o, request)).orFail(t).Topics[0].Partitions[0]
		if got.DivergingEpoch.EndOffset != 20 || got.HighWatermark != 20 {
			t.Errorf("the fetch of the follower is answered with %+v", got)
		}
		c.heal()
		c.within(20*time.Second, "the records are committed", func() bool { return c.offsetAt("t", 0, latest) == 30 })
	})
}

// RP-04: fetches that brought nothing do not make a follower forget the epoch of its last record.
func TestRP04AnIdleFollowerFindsThatItHasDiverged(t *testing.T) {
	besideController(t, []string{fullSessions}, func(c *cluster) {
		sent := c.diverge()
		c.heal()
		sent = append(sent, c.batches("t", 0, 30, 20)...)
		c.stop(2)
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// RP-07: min.insync.replicas above the number of replicas asks for all of them.
func TestRP07TheMinimumOfTwoReplicasIsTwoAtMost(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "3"})
		_, err := c.rejectedBy(1, "t")
		must(t, err)
		c.stop(2)
		if _, err := c.rejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("with one of the two: %v", err)
		}
	})
}

// RP-08: with too few replicas in sync acks=all is refused at once, and who waits is told. It mends by itself.
func TestRP08TooFewReplicasAreInSync(t *testing.T) {
	besideController(t, []string{"replica.lag.time.max.ms=4000"}, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		load := c.load("t")
		load.during("t", func() {})
		c.crash(loseNothing, 2, 3)
		load.sendSome("t")
		if _, err := c.rejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicasAfterAppend) {
			t.Errorf("a record that was appended before the ISR shrank: %v", err)
		}
		c.sleep(15 * time.Second)
		size, begun := len(c.logOf(1, "t", 0)), time.Now()
		if _, err := c.rejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) || time.Since(begun) > time.Second ||
			len(c.logOf(1, "t", 0)) != size {
			t.Errorf("a later record, after %v: %v", time.Since(begun), err)
		}
		c.produce(c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), &kgo.Record{Topic: "t"})
		if end := c.offsetAt("t", 0, latest); end != 100 {
			t.Errorf("one replica has committed up to %d", end)
		}
		load.during("t", func() { c.begin(2, 3) })
		records := c.read("t", 0, 0)
		load.ledger.check(t, 0, records)
		if len(records) != len(load.sent)+2 {
			t.Errorf("%d records, want the %d of the stream and two more", len(records), len(load.sent))
		}
		expectOnceInOrder(t, slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Key == nil }), load.sent)
	})
}

// lookUp asks one node for an offset of topic t, under a replica id.
func (o *operator) lookUp(replica int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	o.c.t.Helper()
	request, wanted := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	request.ReplicaID, wanted.Timestamp = replica, timestamp
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	return try(ask[*kmsg.ListOffsetsResponse](o, request)).orFail(o.c.t).Topics[0].Partitions[0]
}

// OF-05: a replica that has copied many batches at once finds by time what those find that got them one by one.
func TestOF05LookUpsAnswerTheSameOnEveryReplica(t *testing.T) {
	const consumer, debugging = -1, -2
	inReplicated(t, 1, func(c *cluster) {
		c.createOn([]int{1, 3, 2}, "t", map[string]string{"index.interval.bytes": "500", "remote.storage.enable": "false"})
		c.stop(3)
		sent, client, first := numbered("t", 0, 0, 300, 100), c.client(), time.Now().UnixMilli()
		want := map[int64]int64{earliest: 0, latest: 300, maxTimestamp: 270, first + 10: -1}
		for i, record := range slices.Backward(sent) { // several batches have each time
			record.Timestamp = time.UnixMilli(first + int64(i/30))
			want[record.Timestamp.UnixMilli()] = int64(i)
		}
		for batch := range slices.Chunk(sent, 7) {
			c.produce(client, batch...)
		}
		c.begin(3)
		c.inSync("t")
		expect := func(id int, replica int32) {
			o := c.operator(id)
			for timestamp, offset := range want {
				if got := o.lookUp(replica, timestamp); got.ErrorCode != 0 || got.Offset != offset {
					t.Errorf("node %d finds for time %d: %+v, want offset %d", id, timestamp, got, offset)
				}
			}
		}
		for _, id := range c.running() {
			expect(id, debugging)
		}
		if got := c.operator(3).lookUp(consumer, latest); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower answers a consumer with %+v", got)
		}
		c.stop(1)
		c.sleep(time.Second)
		expect(3, consumer)
	})
}

func TestME05ReplicationFactorsInACluster(t *testing.T) {
	inCluster(t, 1, 3, []string{"default.replication.factor=3"}, func(c *cluster) {
		c.begin(1, 2, 3)
		for _, test := range []struct{ asked, want int }{{4, 0}, {0, 0}, {2, 2}, {-1, 3}} {
			topic := fmt.Sprint("t", test.asked)
			_, err := c.admin().CreateTopic(c.context(), 1, int16(test.asked), nil, topic)
			if test.want == 0 {
				if !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("%d replicas: %v", test.asked, err)
				}
				continue
			}
			must(t, err)
			if p := c.partitionsBy(1, topic)[0]; len(p.Replicas) != test.want || len(p.ISR) != test.want {
				t.Errorf("%d replicas: %+v", test.asked, p)
			}
		}
	})
}

// atEachNode has an operator at each node do something again and again, until stop is called.
func (c *cluster) atEachNode(pause time.Duration, do func(o *operator)) (stop func()) {
	var working sync.WaitGroup
	var stopped atomic.Bool
	for _, id := range c.running() {
		o := c.operator(id)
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
	c.t.Cleanup(stop)
	return stop
}

// ME-10: whenever a node answers during a rolling restart, it lists all partitions, also those without a leader.
func TestME10ARollingRestartHidesNoPartition(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("three", 6)
		c.createTopic("one", 6, nil)
		var leaderless atomic.Int64
		stop := c.atEachNode(20*time.Millisecond, func(o *operator) {
			for _, name := range []string{"one", "three"} {
				answer, err := ask[*kmsg.MetadataResponse](o, metadataByName(name, [16]byte{}, 0))
				if err != nil {
					return // it does not run
				}
				if topic := answer.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 6 {
					t.Errorf("node %d tells of %s: %+v", o.number, name, topic)
				}
				for _, p := range answer.Topics[0].Partitions {
					if name == "one" && p.Leader < 0 && p.ErrorCode == kerr.LeaderNotAvailable.Code {
						leaderless.Add(1)
					} else if p.Leader < 0 || p.ErrorCode != 0 {
						t.Errorf("node %d tells of %s: %+v", o.number, name, p)
					}
				}
			}
		})
		for _, id := range c.running() {
			c.stop(id)
			c.sleep(time.Second)
			c.begin(id)
			c.inSync("three")
		}
		stop()
		if leaderless.Load() == 0 {
			t.Error("no partition was seen without a leader")
		}
	})
}

// ME-14: three controllers end at once, again and again, while topics change. What was acknowledged stays.
func TestME14ThreeControllersAreKilledAgainAndAgain(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		history, randoms := &topicHistory{}, map[int]*rand.Rand{}
		for _, id := range c.running() {
			randoms[id] = rand.New(rand.NewPCG(c.seed, uint64(id)))
		}
		var round atomic.Int64
		stop := c.atEachNode(500*time.Millisecond, func(o *operator) {
			change := randomChange(randoms[o.number])
			change.topic = fmt.Sprintf("t-%d-%d", o.number, round.Load()/2) // short histories, each over a crash
			history.do(o.number, change, func() topicOutcome { return o.change(change) })
		})
		for i := range 20 {
			c.create(1+i%3, fmt.Sprint("kept-", i))
			c.crash([]loss{loseNothing, loseSome}[i%2], 1, 2, 3)
			c.begin(1, 2, 3)
			c.sleep(time.Second + upTo(c.random, time.Second))
			round.Add(1)
		}
		stop()
		c.agree()
		history.check(t)
		for i := range 20 {
			if !c.has(1, fmt.Sprint("kept-", i)) {
				t.Errorf("the topic that was created right before crash %d is gone", i)
			}
		}
	})
}
