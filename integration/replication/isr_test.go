//go:build integration

package replication

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// diverge leaves node 2 as the leader of topic t, and node 3 cut off from it and in the ISR. Both logs end at 30, and
// differ from 20 on. Node 3 has fetched nothing new for a while. The records are those of node 2.
func diverge(c *testbed.Cluster) (sent []*kgo.Record) {
	c.Helper()
	c.CreateOn([]int{1, 2, 3}, "t", nil)
	sent = c.ProduceBatches("t", 0, 0, 20)
	c.Sleep(time.Second)
	c.Network.Partition(testbed.HostName(1), testbed.HostName(2))
	c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
	c.ProduceToLeader(1000)
	c.Sleep(3 * time.Second)
	c.Crash(machine.LoseNothing, 1)
	c.Sleep(12 * time.Second)
	if p := c.PartitionsBy(4, "t")[0]; p.Leader != 2 || len(p.ISR) != 2 {
		c.Fatalf("the partition is %+v", p)
	}
	return append(sent, c.ProduceToLeader(20)...)
}

// The offset that a follower asks for commits nothing while its log is another than the leader's.
func TestFollowerThatDivergedIsNotCaughtUp(t *testing.T) {
	testbed.BesideController(t, []string{testbed.FullSessions}, func(c *testbed.Cluster) {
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

// Fetches that brought nothing do not make a follower forget the epoch of its last record.
func TestFollowerDetectsDivergenceWhileIdle(t *testing.T) {
	testbed.BesideController(t, []string{testbed.FullSessions}, func(c *testbed.Cluster) {
		sent := diverge(c)
		c.Heal()
		sent = append(sent, c.ProduceBatches("t", 0, 30, 20)...)
		c.Stop(2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// min.insync.replicas above the number of replicas asks for all of them.
func TestISRMinimumIsCappedAtReplicationFactor(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "3"})
		_, err := c.RejectedBy(1, "t")
		testbed.Must(t, err)
		c.Stop(2)
		if _, err := c.RejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("with one of the two: %v", err)
		}
	})
}

// With too few replicas in sync acks=all is refused at once, and who waits is told. It mends by itself.
//
// Below the minimum ISR, acks=all fails before or after the append and acks=1 continues, without loss or duplicates.
func TestISRBelowMinimumRejectsAcksAll(t *testing.T) {
	testbed.BesideController(t, []string{"replica.lag.time.max.ms=4000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		load := c.NewLoad()
		load.During("t", func() {})
		c.Crash(machine.LoseNothing, 2, 3)
		load.SendSome("t")
		if _, err := c.RejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicasAfterAppend) {
			t.Errorf("a record that was appended before the ISR shrank: %v", err)
		}
		c.Sleep(15 * time.Second)
		size, begun := len(c.LogOf(1, "t", 0)), time.Now()
		if _, err := c.RejectedBy(1, "t"); !errors.Is(err, kerr.NotEnoughReplicas) || time.Since(begun) > time.Second ||
			len(c.LogOf(1, "t", 0)) != size {
			t.Errorf("a later record, after %v: %v", time.Since(begun), err)
		}
		c.Produce(c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), &kgo.Record{Topic: "t"})
		if end := c.OffsetAt("t", 0, testbed.Latest); end != 100 {
			t.Errorf("one replica has committed up to %d", end)
		}
		load.During("t", func() { c.Begin(2, 3) })
		records := c.Read("t", 0, 0)
		load.Ledger.Check(t, 0, records)
		if len(records) != len(load.Sent)+2 {
			t.Errorf("%d records, want the %d of the stream and two more", len(records), len(load.Sent))
		}
		testbed.ExpectOnceInOrder(t, slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Key == nil }), load.Sent)
	})
}

// A replica that has copied many batches at once finds by time what those find that got them one by one.
//
// Lookups return the same result on every replica.
func TestFollowerListsSameOffsetsAsLeader(t *testing.T) {
	const consumer, debugging = -1, -2
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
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
				if got := o.ListOffset(replica, timestamp); got.ErrorCode != 0 || got.Offset != offset {
					t.Errorf("node %d finds for time %d: %+v, want offset %d", id, timestamp, got, offset)
				}
			}
		}
		for _, id := range c.Running() {
			expect(id, debugging)
		}
		if got := c.Operator(3).ListOffset(consumer, testbed.Latest); got.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower answers a consumer with %+v", got)
		}
		c.Stop(1)
		c.Sleep(time.Second)
		expect(3, consumer)
	})
}

// Below the minimum ISR the high watermark stands still. A follower that cannot reach its leader stays out all the
// same. The leader stays, because the other follower still reaches it.
func TestISRExcludesOneFollowerThatDoesNotFetch(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "3"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(3))
		defer c.Heal()
		_, _ = c.RejectedBy(1, "t") // a record that the follower lacks
		c.Sleep(5 * time.Minute)
		p, joined := c.Partition("t"), c.Total("isrexpands_total")
		if _, err := c.RejectedBy(1, "t"); len(p.ISR) != 2 || joined != 0 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("%v are in sync, replicas have joined %v times, and acks=all gets: %v", p.ISR, joined, err)
		}
	})
}

// The leader stays, because the follower of another topic still reaches it.
//
//suite:compat
func TestISRExcludesAllFollowersThatDoNotFetch(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.Begin(5)
		c.CreateOn([]int{1, 5}, "reached", nil)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2)) // all of them reach the controller
		c.Network.Partition(testbed.HostName(1), testbed.HostName(3))
		defer c.Heal()
		_, _ = c.RejectedBy(1, "t") // a record that the followers lack
		c.Sleep(5 * time.Minute)
		p := c.Partition("t")
		if _, err := c.RejectedBy(1, "t"); len(p.ISR) != 1 || !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("five minutes after the last fetch %v are in sync, replicas have joined %v times, and acks=all gets: %v",
				p.ISR, c.Total("isrexpands_total"), err)
		}
	})
}

// Followers that wait for records of other partitions take up a new one at once, and acks=all waits for no long poll.
func TestFollowerFetchesNewTopicImmediately(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("quiet", 3)
		for i := range 5 {
			time.Sleep(1100 * time.Millisecond) // to another moment of the long polls
			topic := fmt.Sprint("new-", i)
			c.CreateReplicated(topic, 1)
			c.AwaitInSync(topic)
			producer := c.ClientOf(1, kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
			begun := time.Now()
			c.Produce(producer, &kgo.Record{Topic: topic})
			if took := time.Since(begun); took > 100*time.Millisecond {
				t.Errorf("the first record of %s is acknowledged after %v", topic, took)
			}
		}
	})
}

// swapBrokerAddresses has the nodes reach each of two brokers at the other's address, until the result is called.
func swapBrokerAddresses(c *testbed.Cluster, one, other int) (correct func()) {
	c.WrongAddresses.Store(&map[string]string{testbed.Address(one): testbed.Address(other), testbed.Address(other): testbed.Address(one)})
	return func() { c.WrongAddresses.Store(nil) }
}

func TestFollowerFindsLeadersThatSwappedAddresses(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 1}, "a", map[string]string{"min.insync.replicas": "2"})
		c.CreateOn([]int{3, 1}, "b", map[string]string{"min.insync.replicas": "2"})
		c.ProduceBatches("a", 0, 0, 20)
		correct := swapBrokerAddresses(c, 2, 3)
		c.Network.Disconnect(testbed.HostName(1), testbed.HostName(2))
		c.Network.Disconnect(testbed.HostName(1), testbed.HostName(3))
		c.Sleep(3 * time.Second)
		correct()
		begun := time.Now()
		c.ProduceBatches("a", 0, 20, 20)
		c.ProduceBatches("b", 0, 0, 20)
		if took := time.Since(begun); took > 1500*time.Millisecond {
			t.Errorf("acks=all took %v after the addresses were right", took)
		}
	})
}

// Idempotent producer and too few replicas, leader change: no batch overtakes the producer's first one.
func TestProducerOrderHoldsAfterRejectedFirstBatch(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"min.insync.replicas": "2"})
		c.Stop(2)
		c.SendSequence(1, 7, 0, kerr.NotEnoughReplicas)
		c.SendSequence(1, 8, 40, kerr.NotEnoughReplicas) // one that has expired here
		c.SendSequence(1, 9, 0, kerr.NotEnoughReplicas)
		c.Begin(2)
		c.AwaitISR("t", 1, 2)
		for producer, first := range map[int64]int32{7: 0, 8: 40} {
			c.SendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.SendSequence(1, producer, first+1, kerr.NotEnoughReplicas)
			c.SendSequence(1, producer, first, nil)
			c.SendSequence(1, producer, first+1, nil)
		}
		c.SendSequence(1, 10, 5, nil)
		c.Sleep(time.Minute)
		c.SendSequence(1, 9, 1, nil) // it has given up its first batch
	})
}

func TestProducerOrderHoldsAfterFirstBatchToFormerLeader(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", nil)
		c.SendSequence(1, 6, 0, nil)
		c.Stop(1)
		c.AwaitISR("t", 2)
		c.SendSequence(2, 6, 1, nil)
		c.SendSequence(2, 7, 1, kerr.NotEnoughReplicas)
		c.SendSequence(2, 7, 2, kerr.NotEnoughReplicas)
		for sequence := range int32(3) {
			c.SendSequence(2, 7, sequence, nil)
		}
		c.SendSequence(2, 8, 40, kerr.NotEnoughReplicas) // one that has expired here has nothing earlier to retry
		c.SendSequence(2, 8, 40, nil)
	})
}

// A follower has caught up and loses power. Its leader's wish to have it in sync reaches the controller
// after its new registration, and it stays out.
func TestISRRejectsExpansionFromBeforePowerLoss(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.Stop(3)
		sent := c.ProduceBatches("t", 0, 0, 100)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Sleep(100 * time.Millisecond)
		c.Network.Partition(testbed.HostName(1), testbed.HostName(2)) // the wish waits on its way
		c.Network.Heal(testbed.HostName(2), testbed.HostName(3))
		c.Within(3*time.Second, "the follower has caught up", func() bool {
			return len(c.LogOf(3, "t", 0)) == len(c.LogOf(2, "t", 0))
		})
		c.Sleep(10 * time.Millisecond)
		c.Crash(machine.LoseAllUnsynced, 3)
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Begin(3)
		c.Network.Heal(testbed.HostName(1), testbed.HostName(2))
		c.Sleep(3 * time.Second)
		if rejected := c.Total("failedisrupdates_total"); rejected == 0 {
			t.Error("no wish was refused")
		}
		if isr := c.Partition("t").ISR; slices.Contains(isr, 3) {
			t.Errorf("%v are in sync", isr)
		}
		c.Heal()
		c.AwaitISR("t", 2, 3)
		c.Stop(2)
		testbed.ExpectSame(t, c.Read("t", 0, 0), sent)
	})
}

// A topic with one replica and a minimum of 2 gets more. Writes go on while these copy.
func TestISRAcceptsWritesWhileReplicasAreAdded(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"offsets.topic.replication.factor=3", "min.insync.replicas=2"}, func(c *testbed.Cluster) {
		const offsets = "__consumer_offsets"
		c.ControllersOnly([]int{1}, 2)
		c.Begin(1, 2)
		c.CreateTopic("t", 1, nil)
		testbed.GroupOffsets{"g": 1}.Commit(c, 2, "t")
		c.Network.Partition(testbed.HostName(2), testbed.HostName(3))
		c.Network.Partition(testbed.HostName(2), testbed.HostName(4))
		c.Begin(3, 4)
		c.Sleep(time.Second)
		groups := testbed.GroupOffsets{"g": 2}
		groups.Commit(c, 2, "t")
		for _, p := range testbed.Try(c.Admin().ListTopicsWithInternal(c.Ctx())).OrFail(t)[offsets].Partitions {
			if len(p.Replicas) != 3 || len(p.ISR) != 1 {
				t.Errorf("of the replicas %v, %v are in sync", p.Replicas, p.ISR)
			}
		}
		c.Heal()
		c.AwaitAllInSync()
		c.Stop(2)
		groups.Expect(c, 3, "t")
	})
}

// A leader asks for another ISR just when the controller has lost power for good, which closes no connection. It does not
// wait for that answer, and asks the next controller.
func TestISRChangeSurvivesControllerFailover(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"replica.lag.time.max.ms=500", "broker.heartbeat.interval.ms=250"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3, 4, 5)
		c.CreateOn([]int{4, 5}, "t", nil)
		client := c.ClientOf(4, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.ProduceBatches("t", 0, 0, 1)
		controller := c.Controller()
		c.Network.Partition(testbed.HostName(4), testbed.HostName(5))
		c.Produce(client, testbed.Numbered("t", 0, 1, 1, 10)...)
		c.Crash(machine.LoseSome, controller)
		c.Sleep(15 * time.Second)
		if isr := c.Partition("t").ISR; len(isr) != 1 {
			t.Errorf("%v are in sync", isr)
		}
	})
}

// A topic that is deleted while one of its brokers is down leaves nothing there for an operator to judge.
func TestFollowerMissesTopicDeletionWhileDown(t *testing.T) {
	inPair(t, "1", func(c *testbed.Cluster) {
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(3)
		testbed.Try(c.Admin().DeleteTopic(c.Ctx(), "t")).OrFail(t)
		c.Begin(3)
		c.Sleep(time.Second)
		for _, name := range testbed.Try(c.Members[3].Disks.Files.List(path.Join(machine.DataDir, "log"))).OrFail(t) {
			if strings.HasPrefix(name, "t-0") {
				t.Errorf("%s is left", name)
			}
		}
	})
}
