package api

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// follower is broker 8, which copies the topic "a" in a session. It is in sync with partition 0, and lacks all that is
// committed of the others.
type follower struct {
	*sessionClient
	disk *coldDisk
}

const (
	followerID = 8
	backlog    = 20 // batches of each partition that is behind
)

func newEmptyFollower(t *testing.T, partitions int) *follower {
	t.Helper()
	disk := &coldDisk{FS: vfs.NewMem()}
	n := newTestNodeOn(t, disk, nil, storage.FlushOS)
	n.registerBrokers(followerID)
	create := createRequest("a")
	topic := &create.Topics[0]
	topic.NumPartitions, topic.ReplicationFactor = -1, -1
	for partition := range int32(partitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
			Partition: partition, Replicas: []int32{int32(testBroker), followerID},
		})
	}
	id := ask[*kmsg.CreateTopicsResponse](n, create, 7).Topics[0].TopicID
	return &follower{newSessionClient(n, id, partitions), disk}
}

func newFollower(t *testing.T, behind int) *follower {
	t.Helper()
	f := newEmptyFollower(t, 1+behind)
	for i := range behind * backlog {
		f.append(int32(1 + i%behind))
	}
	for len(f.copy()) > 0 { // which commits it
	}
	f.sessionClient = newSessionClient(f.n, f.id, 1+behind) // and it is lost again
	f.waits = 500
	return f
}

// append gives the leader a batch.
func (f *follower) append(partition int32) {
	p := must(f.n.replicas.Partition(kafka.TopicPartition{Topic: "a", Partition: partition}))
	must(p.Append(batch("record"), replica.AppendRequest{Version: 11}))
}

// acknowledge advances the high watermark with a fetch that reads no records.
func (f *follower) acknowledge(partition int32, offset int64) {
	p := must(f.n.replicas.Partition(kafka.TopicPartition{Topic: "a", Partition: partition}))
	params := replica.FetchParams{Follower: &replica.Follower{ID: followerID, Epoch: -1}, NoRecords: true}
	result := f.n.replicas.Fetch(f.n.t.Context(), params, []replica.FetchPartition{{
		Partition: p, Offset: offset, CurrentLeaderEpoch: kafka.NoLeaderEpoch, LastFetchedEpoch: kafka.NoLeaderEpoch,
	}}, nil).Results()[0]
	if result.HighWatermark != offset {
		f.n.t.Fatalf("the high watermark is %d, want %d: %v", result.HighWatermark, offset, result.Err)
	}
}

func (f *follower) request() *kmsg.FetchRequest {
	req := f.sessionClient.request()
	req.ReplicaID = followerID
	return req
}

// copy fetches once, and returns the partitions that have got records.
func (f *follower) copy() (served []int32) {
	answered := f.take(ask[*kmsg.FetchResponse](f.n, f.request(), 13))
	f.advance(answered)
	for _, p := range answered {
		if len(p.RecordBatches) > 0 {
			served = append(served, p.Partition)
		}
	}
	return served
}

// An answer has room for one batch. However many partitions are behind, producers wait for two answers at most.
func TestCatchUpDoesNotStarveWhatIsInSync(t *testing.T) {
	for _, behind := range []int{1, 8} {
		synctest.Test(t, func(t *testing.T) {
			f := newFollower(t, behind)
			f.max = 1
			for range 10 {
				f.append(0)
				if served := append(f.copy(), f.copy()...); !slices.Contains(served, 0) {
					t.Fatalf("with %d partitions behind two answers have %v", behind, served)
				}
			}
		})
	}
}

func TestWhatIsInSyncDoesNotStarveCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const behind = 8
		f := newFollower(t, behind)
		f.max = 1
		for range 2 * (behind + 1) {
			f.append(0)
			f.copy()
		}
		if slices.Contains(f.offsets, 0) {
			t.Errorf("the follower has come to %v", f.offsets)
		}
	})
}

func TestCatchUpFromTheDiskDoesNotHoldUpWhatIsInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t, 1)
		f.disk.chill("/a-1/")
		for _, after := range []time.Duration{0, time.Millisecond, 0, 100 * time.Millisecond} {
			begun := time.Now()
			time.AfterFunc(after, func() { f.append(0) })
			synctest.Wait()
			if served := f.copy(); !slices.Equal(served, []int32{0}) || time.Since(begun) != after {
				t.Errorf("a record that comes after %v: %v are served after %v", after, served, time.Since(begun))
			}
		}
		f.disk.spin()
		f.copy()
		if f.offsets[1] != backlog {
			t.Errorf("once the disk has answered the follower has come to %v", f.offsets)
		}
	})
}

func TestOnlyTheFetchOfAFollowerCanBeHurried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t, 0)
		req, begun := f.request(), time.Now()
		reply := f.n.send(req, 13)
		time.AfterFunc(time.Millisecond, reply.Hurry)
		f.take(decodeReply[*kmsg.FetchResponse](f.n, req, reply, 13))
		time.AfterFunc(time.Millisecond, reply.Hurry) // too late, and nothing to the next one
		f.copy()
		if time.Since(begun) != 501*time.Millisecond {
			t.Errorf("a fetch that is hurried and one that is not take %v", time.Since(begun))
		}
		consumer := newSessionClient(f.n, f.id, 1)
		consumer.waits = 500
		req = consumer.request()
		if reply = f.n.send(req, 13); reply.Hurry != nil {
			t.Error("a consumer's next request would end its wait")
		}
		decodeReply[*kmsg.FetchResponse](f.n, req, reply, 13)
	})
}

func TestAWaitingFollowerGetsTheHighWatermarkAtTheEndOfItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t, 0)
		f.append(0)
		f.copy()
		f.n.replicas.Pause()
		time.AfterFunc(100*time.Millisecond, f.n.replicas.Resume)
		begun := time.Now()
		got := f.take(ask[*kmsg.FetchResponse](f.n, f.request(), 13))
		if took := time.Since(begun); len(got) != 1 || got[0].HighWatermark != 1 || took != 500*time.Millisecond {
			t.Errorf("after %v: %+v", took, got)
		}
	})
}
