//go:build integration

package process

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestARestartedProxyCausesNoElection stops the proxy in front of each node in turn. Its connections close and its
// ports refuse new ones, as those of a dead node do.
func TestARestartedProxyCausesNoElection(t *testing.T) {
	const down = 2 * time.Second // several times what it takes to detect a dead node
	w := startWork(t, serveProxiedCluster(t, 3, defaultTimeouts()...))
	before := w.epochs()
	for i := range w.cluster.Nodes {
		w.cluster.proxy.restart(i, down)
		w.awaitProgress()
		w.expectEpochs(before)
	}
	w.cluster.Nodes[2].Kill()
	w.awaitTakeOver(2)
	if maps.Equal(before, w.epochs()) {
		t.Error("the epochs do not show the failover after a kill")
	}
	w.cluster.Start(2)
	w.awaitInSync()
	w.check()
}

// defaultTimeouts returns what the work needs, and leaves failure detection at its defaults.
func defaultTimeouts() []string {
	return []string{"log.cleaner.backoff.ms=500", fmt.Sprint("transaction.state.log.num.partitions=", paidPartitions)}
}

// epochs returns the leader epochs of the metadata quorum and of all partitions, as the first node reports them. Every
// election raises one, and so does fencing a node that leads a partition.
func (w *work) epochs() map[string]int32 {
	w.t.Helper()
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	node, epochs := w.client.Broker(1), map[string]int32{}
	Eventually(w.t, "the epochs are known", func(ctx context.Context) bool {
		described, err := quorum.RequestWith(ctx, node)
		if err != nil || len(described.Topics) != 1 || described.Topics[0].Partitions[0].LeaderID <= 0 {
			return false
		}
		epochs["the quorum"] = described.Topics[0].Partitions[0].LeaderEpoch
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, node)
		if err != nil {
			return false
		}
		for _, topic := range metadata.Topics {
			for _, p := range topic.Partitions {
				epochs[fmt.Sprintf("%s-%d", *topic.Topic, p.Partition)] = p.LeaderEpoch
			}
		}
		return true
	})
	return epochs
}

// expectEpochs fails if there was an election, or if fencing a node would not have caused one.
func (w *work) expectEpochs(before map[string]int32) {
	w.t.Helper()
	if now := w.epochs(); !maps.Equal(before, now) {
		w.t.Fatalf("there was an election: the epochs were\n%v and are\n%v", before, now)
	}
	leaders := map[int32]bool{}
	w.cluster.Nodes[0].AwaitPartitions("all partitions have a leader", func(p kmsg.MetadataResponseTopicPartition) bool {
		leaders[p.Leader] = true
		return p.Leader > 0
	}, w.topics...)
	if len(leaders) != len(w.cluster.Nodes) {
		w.t.Fatalf("not every node leads a partition: %v", leaders)
	}
}
