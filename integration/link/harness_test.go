//go:build integration

package link

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	sourceAddress = "source1:9092"
	// withBucket is the setting that gives a cluster an object store.
	withBucket = "firn.object.store=s3://bucket"
)

var defaultTimers = flag.Bool("default-timers", false, "do not shorten the intervals of background work")

var readCommitted = kgo.FetchIsolationLevel(kgo.ReadCommitted())

// world has two clusters, and no link until the test creates one.
type world struct {
	*testbed.World
	*proxy
	source, target *cluster
}

// layout describes the clusters. By default each is a single node without an object store.
type layout struct {
	sourceNodes, targetNodes int
	source, target           []string // settings
}

func run(t *testing.T, body func(w *world)) { runWith(t, layout{}, body) }

func runWith(t *testing.T, l layout, body func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: testbed.NewWorld(t), proxy: &proxy{}}
		w.DefaultTimers = *defaultTimers
		w.source = w.newCluster("source", max(l.sourceNodes, 1), objectstore.NewMemory(), l.source...).start()
		w.target = w.newCluster("target", max(l.targetNodes, 1), objectstore.NewMemory(), l.target...).start()
		body(w)
		w.ExpectHealthy()
	})
}

// cluster has the methods of its first node. Its Kafka clients bootstrap from all nodes.
type cluster struct {
	*testbed.Host
	nodes  []*testbed.Host // NAME1, NAME2 and so on, with these node ids
	bucket *objectstore.Memory
}

// newCluster returns a cluster that is not started. Each node is a voter and has a replica of each partition.
func (w *world) newCluster(name string, size int, bucket *objectstore.Memory, settings ...string) *cluster {
	c := &cluster{bucket: bucket}
	var voters, seeds []string
	for id := 1; id <= size; id++ {
		voters = append(voters, fmt.Sprintf("%d@%s%[1]d:9093", id, name))
		seeds = append(seeds, fmt.Sprint(name, id, ":9092"))
	}
	for id := 1; id <= size; id++ {
		h := w.NewHost(fmt.Sprint(name, id), bucket, fmt.Sprint("node.id=", id))
		if !w.DefaultTimers {
			h.Settings = append(h.Settings, "log.cleaner.backoff.ms=1000")
		}
		if size > 1 {
			h.Settings = append(h.Settings, "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
				"controller.quorum.voters="+strings.Join(voters, ","), fmt.Sprint("default.replication.factor=", size),
				fmt.Sprintf("listeners=PLAINTEXT://%s:9092,CONTROLLER://%[1]s:9093", h.Name),
				"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
		}
		if size > 1 && !w.DefaultTimers {
			h.Settings = append(h.Settings,
				"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=750", "replica.lag.time.max.ms=5000")
		}
		h.Settings, h.Seeds = append(h.Settings, settings...), seeds
		h.Equip = func(d *firn.Dependencies) { d.Network = proxiedNetwork{d.Network, w.proxy, name} }
		c.nodes = append(c.nodes, h)
	}
	c.Host = c.nodes[0]
	return c
}

func (c *cluster) start() *cluster {
	testbed.OnAll(c.nodes, (*testbed.Host).Start)
	if c.Failed() {
		c.FailNow()
	}
	return c
}

// live returns a node that runs.
func (c *cluster) live() *testbed.Host {
	return c.nodes[slices.IndexFunc(c.nodes, func(h *testbed.Host) bool { return h.Node() != nil })]
}

// leader waits until a partition exists and has a leader that runs.
func (c *cluster) leader(topic string, partition int32) (leader *testbed.Host) {
	c.Helper()
	c.Eventually(fmt.Sprintf("%s-%d has a leader", topic, partition), func() any {
		if p, found := c.live().Image().Partition(kafka.TopicPartition{Topic: topic, Partition: partition}); found && p.Leader > 0 {
			leader = c.nodes[p.Leader-1]
		}
		return leader != nil && leader.Node() != nil
	}, true)
	return leader
}

// cut drops all packets between the source and the target.
func (w *world) cut() (heal func()) {
	each := func(do func(a, b string)) {
		for _, source := range w.source.nodes {
			for _, target := range w.target.nodes {
				do(source.Name, target.Name)
			}
		}
	}
	each(w.Network.Partition)
	return func() { each(w.Network.Heal) }
}

// batches returns all that a read_uncommitted consumer can fetch from a partition.
func (c *cluster) batches(topic string, partition int32) (all []record.Batch, err error) {
	leader := c.leader(topic, partition)
	client := leader.Client(kgo.SeedBrokers(leader.Name + ":9092"))
	defer client.Close()
	starts, err := kadm.NewClient(client).ListStartOffsets(c.Ctx(), topic)
	if err != nil {
		return nil, err
	}
	info, _ := leader.Image().TopicInfo(topic)
	for offset := starts[topic][partition].Offset; ; {
		request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
		request.ReplicaID, request.SessionEpoch, request.MinBytes, request.MaxWaitMillis = -1, -1, 1, 100
		request.Topics = []kmsg.FetchRequestTopic{{TopicID: info.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		response, err := request.RequestWith(c.Ctx(), client.SeedBrokers()[0])
		if err != nil {
			return nil, err
		}
		fetched := response.Topics[0].Partitions[0]
		if len(fetched.RecordBatches) == 0 {
			return all, kerr.ErrorForCode(fetched.ErrorCode)
		}
		for batch, rest, err := record.Next(fetched.RecordBatches); err == nil; batch, rest, err = record.Next(rest) {
			all, offset = append(all, batch), batch.NextOffset()
		}
	}
}

// awaitCopied waits until the target serves the same bytes as the source, in each partition of the topics.
func (w *world) awaitCopied(topics ...string) {
	w.Helper()
	describe := func(batches []record.Batch, err error) (text string) {
		for _, b := range batches {
			text += fmt.Sprintf("[%d-%d epoch %d %08x] ", b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), crc32.ChecksumIEEE(b))
		}
		return fmt.Sprint(text, err)
	}
	for _, topic := range topics {
		info, _ := w.source.leader(topic, 0).Image().TopicInfo(topic)
		for p := int32(0); info.Has(p); p++ {
			w.Eventually(fmt.Sprintf("the copy of %s-%d", topic, p), func() any {
				original, err := w.source.batches(topic, p)
				if want, got := describe(original, err), describe(w.target.batches(topic, p)); err != nil || got != want {
					return got + " instead of " + want
				}
				return "equal batches"
			}, "equal batches")
		}
	}
}

// begin opens a transaction with a record for each word in partition 0. Its timeout is ten minutes.
func (c *cluster) begin(transactionalID, topic, words string, options ...kgo.Opt) *kgo.Client {
	c.Helper()
	client := c.Client(append(options, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(10*time.Minute))...)
	c.Must(client.BeginTransaction(), c.Send(client, topic, 0, words))
	return client
}

// checkpointSource returns a function that makes the source lose what was written since, as an unclean election does.
// Its bucket loses the newer objects too, or the node would not start from the older disks.
func (w *world) checkpointSource() (lose func()) {
	keys := func() (all []string) {
		w.Must(w.source.bucket.List(w.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
			all = append(all, object.Key)
			return nil
		}))
		return all
	}
	older := keys()
	disks := w.source.Disks.Clone(machine.LoseNothing, rand.New(rand.NewPCG(1, 2)))
	return func() {
		w.source.Crash(machine.LoseNothing)
		for _, key := range keys() {
			if !slices.Contains(older, key) {
				w.Must(w.source.bucket.Delete(w.Ctx(), key))
			}
		}
		w.source.Disks = disks
		w.source.Start()
	}
}
