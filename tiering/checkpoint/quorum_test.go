package checkpoint

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/tiering/objectstore"
)

// node is a writer on a real metastore.
type node struct {
	id     kafka.BrokerID
	db     *state.DB
	meta   *metastore.Store
	writer *Writer
}

// startNode runs the metadata of one of three nodes.
func startNode(t *testing.T, memory *network.Memory, id kafka.BrokerID, run func(func(context.Context) error)) *node {
	t.Helper()
	logger, disk := slog.New(slog.DiscardHandler), vfs.NewCrashableMem()
	var voters []quorum.Voter
	for voter := kafka.BrokerID(1); voter <= 3; voter++ {
		voters = append(voters, quorum.Voter{ID: voter, Address: fmt.Sprintf("n%d:9093", voter)})
	}
	host := memory.Host(fmt.Sprint("n", id))
	listener, err := host.Listen(t.Context(), ":9093")
	must(t, err)
	n := &node{id: id}
	n.db, err = state.Open(state.Options{FS: disk, Dir: "state", Logger: logger, OnFatal: func(err error) { t.Error(err) }})
	must(t, err)
	n.meta, err = metastore.Open(metastore.Options{
		FS: disk, Dir: "raft", NodeID: id, State: n.db, Logger: logger,
		Cluster: &metastore.Cluster{Voters: voters, Network: host, Listener: listener},
	})
	must(t, err)
	run(n.meta.Run)
	return n
}

// write begins to write checkpoints, or to follow the node that does.
func (n *node) write(bucket objectstore.Bucket, run func(func(context.Context) error)) {
	cluster := n.meta.Image().ClusterID
	n.writer = NewWriter(Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: n.id, ClusterID: cluster, Bucket: bucket, Metadata: n.meta,
		Quorum: n.meta, Uncollected: n.meta.Uncollected,
		Interval: time.Hour, NewID: kafka.NewUUID,
	})
	n.meta.Serve(rpc.Checkpoint, n.writer.HandleRequest)
	n.meta.Watch(n.writer.Apply)
	run(func(ctx context.Context) error { n.writer.Run(ctx, nil); return nil })
}

// A topic that is created by way of any node can be uploaded from every node within moments, although the controller
// writes only one checkpoint an hour by itself.
func TestEveryNodeOfAQuorumGetsItsCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		var running sync.WaitGroup
		run := func(part func(context.Context) error) {
			running.Go(func() {
				if err := part(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		memory, bucket := network.NewMemory(), objectstore.NewMemory()
		var nodes []*node
		for id := kafka.BrokerID(1); id <= 3; id++ {
			nodes = append(nodes, startNode(t, memory, id, run))
		}
		for _, n := range nodes {
			must(t, n.meta.WaitReady(t.Context()))
		}
		for _, n := range nodes {
			n.write(bucket, run)
			_, err := n.meta.Propose(t.Context(), command.RegisterBroker{ID: n.id, Directories: []kafka.UUID{id(byte(n.id))}})
			must(t, err)
		}
		time.Sleep(time.Minute)
		begun := time.Now()
		for i, n := range nodes {
			topic := command.NewTopic{ID: id(byte(0x20 + i)), Name: fmt.Sprint("by", n.id), Partitions: []command.NewPartition{
				{Replicas: []kafka.BrokerID{n.id}, Directories: []kafka.UUID{id(byte(n.id))}},
			}}
			created, err := n.meta.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{topic}})
			must(t, err)
			must(t, created.([]command.TopicResult)[0].Err)
			for _, n := range nodes {
				must(t, n.meta.WaitReady(t.Context()))
				must(t, n.writer.Await(t.Context(), topic.ID))
			}
		}
		read, err := Read(t.Context(), bucket, nodes[0].meta.Image().ClusterID)
		if took := time.Since(begun); err != nil || len(read.Topics) != 3 || took > 10*time.Second {
			t.Errorf("%v, after %v: %+v", err, took, read)
		}
		stop()
		running.Wait()
		for _, n := range nodes {
			must(t, n.meta.Close())
			must(t, n.db.Close())
		}
	})
}
