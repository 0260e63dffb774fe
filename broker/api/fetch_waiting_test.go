package api

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	waitingClients    = 8
	waitingPartitions = 10
	waitingRounds     = 80 // of small batches, which pass an entry of the offset index
)

// wantCheapAppends appends to each partition in turn, and bounds the read calls of every append.
func wantCheapAppends(t *testing.T, disk *coldDisk, appendTo func(partition int32)) {
	t.Helper()
	for i := range int32(waitingRounds * waitingPartitions) {
		before := disk.calls.Load()
		appendTo(i % waitingPartitions)
		synctest.Wait()
		if calls := disk.calls.Load() - before; calls > 3 {
			t.Fatalf("append %d cost %d read calls", i, calls)
		}
	}
}

func hasCompleted(reply wire.Reply) bool {
	synctest.Wait()
	select {
	case <-reply.Wait:
		return true
	default:
		return reply.Wait == nil
	}
}

// startWaiting sends a fetch for all partitions from several clients.
func startWaiting(n *testNode, change func(*kmsg.FetchRequest)) (replies []wire.Reply) {
	for range waitingClients {
		req := fetchRequest("a", kafka.TopicID{}, make([]int64, waitingPartitions)...)
		req.MinBytes, req.MaxWaitMillis = 1_000_000, 60_000
		change(req)
		reply := n.send(req, 12)
		n.t.Cleanup(reply.Cancel)
		replies = append(replies, reply)
	}
	return replies
}

func TestWaitingFetchesCostAnAppendFewReads(t *testing.T) {
	for name, change := range map[string]func(*kmsg.FetchRequest){
		"min bytes":      func(*kmsg.FetchRequest) {},
		"one byte":       func(req *kmsg.FetchRequest) { req.MinBytes = 1 },
		"max bytes":      func(req *kmsg.FetchRequest) { req.MaxBytes = 1000 },
		"read committed": func(req *kmsg.FetchRequest) { req.IsolationLevel = 1 },
		"rack":           func(req *kmsg.FetchRequest) { req.Rack = "a" },
		"follower":       func(req *kmsg.FetchRequest) { req.ReplicaID = followerID },
		"partition max bytes": func(req *kmsg.FetchRequest) {
			for i := range req.Topics[0].Partitions {
				req.Topics[0].Partitions[i].PartitionMaxBytes = 200
			}
		},
	} {
		for _, sessionEpoch := range []int32{-1, 0} {
			t.Run(fmt.Sprintf("%s, session epoch %d", name, sessionEpoch), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newEmptyFollower(t, waitingPartitions)
					replies := startWaiting(f.n, func(req *kmsg.FetchRequest) { req.SessionEpoch = sessionEpoch; change(req) })
					var committed [waitingPartitions]int64
					wantCheapAppends(t, f.disk, func(partition int32) {
						// The high watermark stays two batches behind the log end, so its position must be searched.
						f.append(partition)
						if committed[partition] == 0 {
							f.append(partition)
							f.append(partition)
						}
						committed[partition]++
						f.acknowledge(partition, committed[partition])
					})
					if got := hasCompleted(replies[0]); got != (name == "one byte") {
						t.Errorf("completed: %v", got)
					}
				})
			})
		}
	}
}

func TestWaitingShareFetchesCostAnAppendFewReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &coldDisk{FS: vfs.NewMem()}
		n := newTestNodeOn(t, disk, nil, storage.FlushOS)
		q := newQueue(n, n.createTopic("a", waitingPartitions))
		var partitions []int32
		for partition := range int32(waitingPartitions) {
			q.reset(partition, 0)
			partitions = append(partitions, partition)
		}
		var responses []func() string
		for i := range waitingClients {
			m := q.member(fmt.Sprint("m", i))
			m.partitions, m.MinBytes, m.MaxWaitMillis = partitions, 1_000_000, 10_000
			responses = append(responses, m.start())
		}
		wantCheapAppends(t, disk, func(partition int32) { n.produce("a", partition, "record") })
		var acquired strings.Builder
		for _, response := range responses {
			acquired.WriteString(response())
		}
		if !strings.Contains(acquired.String(), fmt.Sprintf("0-%dx1", waitingRounds-1)) {
			t.Errorf("acquired %q", &acquired)
		}
	})
}

func TestWaitingFetchCountsCommittedBytesWithinItsLimits(t *testing.T) {
	size := int32(len(batch("record")))
	for _, test := range []struct {
		minBytes, partitionMaxBytes int32
		batches                     int64 // that complete the fetch; 0 if none do
	}{
		{70 * size, 1 << 20, 70},
		{70*size + 1, 1 << 20, 71},
		{2*size + 1, 2*size + 1, 3},
		{3 * size, 2 * size, 0},
		{size, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newEmptyFollower(t, 1)
			const start = 5
			for range start + waitingRounds {
				f.append(0)
			}
			f.acknowledge(0, start)
			req := fetchRequest("a", kafka.TopicID{}, start)
			req.MinBytes, req.MaxWaitMillis = test.minBytes, 60_000
			req.Topics[0].Partitions[0].PartitionMaxBytes = test.partitionMaxBytes
			reply := f.n.send(req, 12)
			defer reply.Cancel()
			for batches := range int64(waitingRounds + 1) {
				f.acknowledge(0, start+batches)
				if got := hasCompleted(reply); got != (test.batches > 0 && batches >= test.batches) {
					t.Fatalf("%+v: completed with %d batches: %v", test, batches, got)
				}
			}
		})
	}
}

func TestWaitingFetchNoticesChangesOfCountedPartitions(t *testing.T) {
	for name, change := range map[string]func(*testNode){
		"the last missing batch": func(n *testNode) { n.produce("a", 3, "record") },
		"a new leader epoch":     (*testNode).bumpEpoch,
	} {
		for _, sessionEpoch := range []int32{-1, 0} {
			synctest.Test(t, func(t *testing.T) {
				const batches = 3 * waitingPartitions
				n := newTestNode(t, nil)
				n.createTopic("a", waitingPartitions)
				reply := startWaiting(n, func(req *kmsg.FetchRequest) {
					req.SessionEpoch, req.MinBytes = sessionEpoch, int32((batches+1)*len(batch("record")))
					req.Topics[0].Partitions[0].CurrentLeaderEpoch = 0
				})[0]
				for i := range int32(batches) {
					n.produce("a", i%waitingPartitions, "record")
				}
				before := hasCompleted(reply)
				change(n)
				if before || !hasCompleted(reply) {
					t.Errorf("session epoch %d: completed before %s: %v, after it: %v", sessionEpoch, name, before, hasCompleted(reply))
				}
			})
		}
	}
}
