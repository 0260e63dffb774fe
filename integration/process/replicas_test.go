//go:build integration

package process

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

var faultsFor = flag.Duration("faults-for", time.Minute, "how long nodes with replicas are killed and cut off")

// TestReplicasLoseNothingWhileNodesAreKilled kills a leader, the controller and a follower in turn with SIGKILL. Every
// other time the node stays away until the others have taken over; else it is started again at once.
func TestReplicasLoseNothingWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	w := startWork(t, ServeCluster(t, 3, replicaSettings()...))
	w.inTurn(func(victim int, staysAway bool) {
		w.cluster.Nodes[victim].Kill()
		if staysAway {
			w.awaitTakeOver(victim)
		}
		w.cluster.Start(victim)
	})
	w.check()
}

// TestReplicasLoseNothingWhileNodesAreCutOff cuts a leader, the controller and a follower in turn off from the other
// nodes. Clients still reach the node, so that it takes records which it must not acknowledge, and has to give up later.
//
//suite:release
func TestReplicasLoseNothingWhileNodesAreCutOff(t *testing.T) {
	t.Parallel()
	w := startWork(t, serveProxiedCluster(t, 3, replicaSettings()...))
	w.inTurn(func(victim int, silent bool) {
		w.cluster.proxy.cutOff(victim, silent)
		w.awaitTakeOver(victim)
		w.cluster.proxy.heal()
	})
	w.check()
}

// replicaSettings have short times, so that many faults fit into a minute. If a busy machine misses one of these times,
// that is one more fault to survive.
func replicaSettings() []string {
	return []string{
		"min.insync.replicas=2", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500",
		"replica.lag.time.max.ms=4000", "replica.fetch.backoff.ms=200", "leader.imbalance.check.interval.seconds=10",
		"log.cleaner.backoff.ms=500", fmt.Sprint("transaction.state.log.num.partitions=", paidPartitions),
		"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
	}
}

const transactionLog = "__transaction_state"

// work is a paced load on topics with three replicas.
type work struct {
	t         *testing.T
	cluster   *Cluster
	client    *kgo.Client
	topics    []string
	plain     []*loader
	compacted *loader
	payers    []*payer
}

func startWork(t *testing.T, cluster *Cluster) *work {
	t.Helper()
	options := []kgo.Opt{ // of clients that soon give up on a leader that is cut off
		kgo.SeedBrokers(cluster.Addresses()...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(time.Second),
		kgo.ProduceRequestTimeout(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.AlwaysRetryEOF(), // a broker may be killed before its first answer
	}
	node := cluster.Nodes[0]
	w := &work{t: t, cluster: cluster, client: node.Client(options...), topics: []string{"plain", "packed", "compacted", paidTopic}}
	node.createReplicated("plain", 1, 3, "segment.bytes=1048576")
	node.createReplicated("packed", 1, 3)
	node.createReplicated("compacted", 1, 3, "cleanup.policy=compact", "internal.segment.bytes=50000",
		"min.cleanable.dirty.ratio=0.001")
	node.createReplicated(paidTopic, paidPartitions, 3, "internal.segment.bytes=100000")
	w.awaitInSync()
	load := func(topic string, codec kgo.CompressionCodec) *loader {
		l := newLoader(t, node, topic, append(options, kgo.ProducerBatchCompression(codec))...)
		// Keys fall out of use all the time, so that later records do not hide the loss of earlier ones.
		l.start(func(i int) int { return i/10 + i%10*10 }, 20*time.Millisecond)
		return l
	}
	w.plain = []*loader{load("plain", kgo.NoCompression()), load("packed", kgo.SnappyCompression())}
	w.compacted = load("compacted", kgo.NoCompression())
	for i := range paidPartitions { // these names fall into different partitions of the transaction log
		w.payers = append(w.payers, startPayer(t, fmt.Sprint("payer-", i), 20*time.Millisecond, options))
	}
	w.topics = append(w.topics, transactionLog)
	w.awaitProgress()
	w.awaitInSync()
	return w
}

// inTurn strikes each role, with both variants of a fault, and goes on until the time is over.
func (w *work) inTurn(strike func(victim int, variant bool)) {
	w.t.Helper()
	roles := []string{"leader", "controller", "follower"}
	began := time.Now()
	for round := 0; !w.t.Failed() && (round < 2*len(roles) || time.Since(began) < *faultsFor); round++ {
		role := roles[round%len(roles)]
		victim := w.find(role)
		w.t.Logf("%s fault %d: node %d, the %s", time.Now().Format("15:04:05.000"), round+1, victim+1, role)
		strike(victim, round%2 == 0)
		w.awaitProgress()
		w.awaitInSync()
	}
}

// find gives the place of the controller, of the leader of the first topic, or of a node that is neither.
func (w *work) find(role string) int {
	w.t.Helper()
	var leader, controller int32
	w.cluster.Nodes[0].AwaitPartitions("there is a leader", func(p kmsg.MetadataResponseTopicPartition) bool {
		leader = p.Leader
		return leader > 0
	}, w.topics[0])
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	Eventually(w.t, "there is a controller", func(ctx context.Context) bool {
		if quorum, err := request.RequestWith(ctx, w.client); err == nil && len(quorum.Topics) == 1 {
			controller = quorum.Topics[0].Partitions[0].LeaderID
		}
		return controller > 0
	})
	follower := int32(1)
	for follower == leader || follower == controller {
		follower++
	}
	return int(map[string]int32{"leader": leader, "controller": controller, "follower": follower}[role]) - 1
}

// awaitTakeOver waits until the other nodes do all the work without one.
func (w *work) awaitTakeOver(victim int) {
	w.t.Helper()
	id, other := int32(victim+1), w.cluster.Nodes[(victim+1)%len(w.cluster.Nodes)]
	other.AwaitPartitions(fmt.Sprintf("node %d has left all ISRs", id), func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && !slices.Contains(p.ISR, id)
	}, w.topics...)
	w.awaitProgress()
}

func (w *work) awaitInSync() {
	w.t.Helper()
	for _, node := range w.cluster.Nodes {
		node.AwaitPartitions("all replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader > 0 && len(p.ISR) == len(w.cluster.Nodes)
		}, w.topics...)
	}
}

// awaitProgress waits until each producer has got more acknowledged.
func (w *work) awaitProgress() {
	w.t.Helper()
	for _, l := range append(w.plain, w.compacted) {
		l.waitFor(l.acked.Load() + 50)
	}
	for _, p := range w.payers {
		p.awaitCommit()
	}
}

// check ends the load, and compares what was acknowledged with what clients read and what the disks have.
func (w *work) check() {
	t, node := w.t, w.cluster.Nodes[0]
	for _, l := range append(w.plain, w.compacted) {
		l.finish()
	}
	for _, p := range w.payers {
		p.finish()
	}
	var ends kadm.ListedOffsets
	Eventually(t, "the ends of the topics are known", func(ctx context.Context) bool {
		var err error
		ends, err = kadm.NewClient(w.client).ListEndOffsets(ctx, w.topics...)
		return err == nil && ends.Error() == nil
	})
	for _, l := range append(w.plain, w.compacted) {
		if end := ends[l.topic][0].Offset; end != int64(len(l.sent)) {
			t.Fatalf("%s ends at %d, and %d records were acknowledged", l.topic, end, len(l.sent))
		}
	}
	for _, l := range w.plain {
		expectAll(t, node, l)
		w.expectSameReplicas(l.topic, 0, bytes.Equal)
	}
	Eventually(t, "the cleaner has come past half of the log", func(context.Context) bool {
		return expectCompacted(t, node, w.compacted) <= len(w.compacted.sent)/2 || t.Failed()
	})
	w.expectSameReplicas(w.compacted.topic, 0, sameLastRecords)
	expectWhole(t, node, w.payers, ends[paidTopic])
	for partition := range paidPartitions {
		w.expectSameReplicas(paidTopic, partition, bytes.Equal)
		w.expectSameReplicas(transactionLog, partition, sameLastRecords)
	}
}

// expectSameReplicas compares the files of a partition on all nodes. A follower may be a moment behind, and a cleaner may
// replace a file while it is read.
func (w *work) expectSameReplicas(topic string, partition int, same func(a, b []byte) bool) {
	w.t.Helper()
	folder := fmt.Sprint(topic, "-", partition)
	Eventually(w.t, "the replicas of "+folder+" are the same", func(context.Context) bool {
		var logs [][]byte
		for _, node := range w.cluster.Nodes {
			log, err := segmentsIn(filepath.Join(node.Dir, "log", folder))
			if logs = append(logs, log); err != nil || len(log) == 0 || !same(logs[0], log) {
				return false
			}
		}
		return true
	})
}

// segmentsIn joins the segments of a log, since each replica decides for itself where one ends.
func segmentsIn(folder string) (log []byte, err error) {
	names, err := filepath.Glob(filepath.Join(folder, "*.log"))
	for _, name := range names {
		segment, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		log = append(log, segment...)
	}
	return log, err
}

func sameLastRecords(a, b []byte) bool {
	last := lastRecords(a)
	return len(last) > 0 && maps.Equal(last, lastRecords(b))
}

// lastRecords has the offset and the value of the last record of each key. It is nil if the log is damaged.
func lastRecords(log []byte) map[string]string {
	last := map[string]string{}
	var records record.Iterator
	for len(log) > 0 {
		batch, rest, err := record.Next(log)
		if err != nil || batch.VerifyCRC() != nil || records.Reset(batch) != nil {
			return nil
		}
		for records.Next() {
			r := records.Record()
			last[string(r.Key)] = fmt.Sprintf("%d %s", batch.BaseOffset()+int64(r.OffsetDelta), r.Value)
		}
		log = rest
	}
	return last
}
