package coordination

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Options configure Coordinators.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	BrokerID   kafka.BrokerID
	Metadata   Metadata
	Saved      SavedOffsets
	Sources    SourceCommits
	Links      group.Links
	Peers      Peers
	Brokers    rpc.Brokers
	Memory     *memory.Budget
	// Replicas hosts the internal topic partitions, and the partitions to which transaction markers are written.
	Replicas *replica.Manager
	Views    *state.Keyspace // stores the coordinator state materialized from the internal topics
	// Intervals returns the default timing settings of consumer groups, and their bounds, as of an image.
	Intervals  func(*image.Image) config.GroupIntervals
	Groups     group.Config
	GroupCodec record.Codec // compresses __consumer_offsets (offsets.topic.compression.codec)
	// ShareIntervals holds the default timing settings of share groups, and their bounds.
	ShareIntervals config.GroupIntervals
	// Checkpoint reads the cluster's newest checkpoint in the bucket. It returns nil, nil if there is none, or if the node
	// runs standalone (image.Image.Alone).
	Checkpoint func(context.Context) (*checkpoint.Checkpoint, error)
	// Recommitted is called after the saved offsets of an undeleted topic were committed again, so that a checkpoint
	// can store them soon.
	Recommitted  func()
	Transactions txn.Config
	ProducerIDs  *txn.ProducerIDs
	// StreamsGroups returns the settings of streams groups as of an image.
	StreamsGroups func(*image.Image) config.StreamsGroups
	// Verifies reports whether transaction.partition.verification.enable is on.
	Verifies func() bool
	Now      func() time.Time // the wall clock
}

// Coordinators holds this broker's group and transaction coordinators. They store their state in journals: the
// partitions of __consumer_offsets and __transaction_state. The broker is the coordinator for the journals that it
// leads, and a standby for those that it follows.
type Coordinators struct {
	Groups       *group.Coordinator
	Transactions *txn.Coordinator

	options        Options
	undo           *undo
	journals       []journals
	leaders        *leaders
	markers        markers
	topics         atomic.Pointer[topics] // the topic metadata that groups use
	groupIntervals atomic.Pointer[groupIntervals]
	leading        sync.Mutex // serializes LeadJournals
}

// journals are the partitions of an internal topic, with the runtime of the coordinator that writes them.
type journals struct {
	topic   string
	runtime *coordinator.Runtime
	codec   record.Codec
	// followed holds, by partition, the replica that was last passed to runtime.Follow. It is guarded by
	// Coordinators.leading.
	followed map[int32]*replica.Partition
}

// New creates the coordinators. They lead no partition of the internal topics until the first call to Apply.
func New(options Options) *Coordinators {
	c := &Coordinators{options: options, leaders: newLeaders(options.Metadata, options.Peers)}
	c.markers = markers{
		broker: options.BrokerID, metadata: options.Metadata, saved: options.Saved, partitions: options.Replicas,
		leaders: c.leaders,
	}
	c.undo = newUndo(options.Saved, options.Recommitted)
	img := options.Metadata.Image()
	c.topics.Store(&topics{img})
	c.groupIntervals.Store(c.intervalsAt(img))
	c.Groups = group.New(group.Options{
		Store: store{options.Views}, StreamsSettings: c.streamsSettings,
		Memory: options.Memory.Groups, MaxStagedBytes: options.Memory.MaxRequest() / 16,
		Cluster: consumer.Cluster{
			Topics:    func() consumer.Topics { return c.topics.Load() },
			Intervals: func(group string) consumer.Intervals { return c.groupIntervals.Load().of(group) },
		},
		AwaitTopics: func(ctx context.Context) error {
			c.undo.readAgain()
			return options.Metadata.WaitReady(ctx)
		},
		ShareIntervals: func(group string) consumer.Intervals {
			return config.IntervalsOfShareGroup(options.ShareIntervals, options.Metadata.Image().GroupConfig(group))
		},
		Recall: c.recall, Undo: c.undo, Sources: sources{options.Sources}, Links: options.Links,
		Logger: options.Logger, Registerer: options.Registerer, Config: options.Groups, Now: options.Now,
	})
	c.Transactions = txn.New(txn.Options{
		Store: store{options.Views}, Memory: options.Memory.Transactions,
		Logger: options.Logger, Registerer: options.Registerer,
		ProducerIDs: options.ProducerIDs, Config: options.Transactions, Now: options.Now, Markers: c.markers,
	})
	c.journals = []journals{
		{kafka.GroupMetadataTopic, c.Groups.Runtime(), options.GroupCodec, map[int32]*replica.Partition{}},
		{kafka.TransactionStateTopic, c.Transactions.Runtime(), record.None, map[int32]*replica.Partition{}},
	}
	return c
}

// Apply applies a metadata change. The replica manager must have applied the same image.
func (c *Coordinators) Apply(img *image.Image, delta image.Delta) {
	c.applyGroupSettings(img, delta)
	if c.undo.apply(img, delta) || dropsDeletedTopic(img, delta) {
		defer c.Groups.TopicsDeleted() // deferred until c.topics is updated
	}
	if delta.ACLsChanged {
		c.topics.Store(&topics{img}) // with the new ACLs, regex subscriptions may match different topics
	}
	if !delta.Reset && len(delta.PartitionsChanged) == 0 && len(delta.BrokersChanged) == 0 &&
		len(delta.TopicsDeleted) == 0 {
		return
	}
	c.topics.Store(&topics{img})
	c.leaders.apply(img)
	c.LeadJournals()
	if len(delta.TopicsDeleted) > 0 || delta.Reset {
		c.Groups.TopicsDeleted()
	}
}

// Joiner returns the client with which partition leaders add partitions to a transaction, or verify them, at the local
// or remote transaction coordinator.
func (c *Coordinators) Joiner() api.TransactionJoiner {
	return joiner{
		broker: c.options.BrokerID, metadata: c.options.Metadata, here: c.Transactions, leaders: c.leaders,
	}
}

// LeadJournals tells the coordinators which partitions of the internal topics this broker leads or follows. It combines
// the last applied image with the replicas' current state, because a replica may have opened its log since then.
func (c *Coordinators) LeadJournals() {
	c.leading.Lock()
	defer c.leading.Unlock()
	img := c.topics.Load().image
	for _, j := range c.journals {
		topic, ok := img.Topic(j.topic)
		if !ok {
			j.runtime.SetTopic(kafka.TopicID{}, 0)
			continue
		}
		j.runtime.SetTopic(topic.ID, int32(len(topic.Partitions)))
		for partition, spec := range topic.Partitions {
			if slices.Contains(spec.Replicas, c.options.BrokerID) {
				c.takePart(j, int32(partition))
			} else {
				j.runtime.Leave(int32(partition))
				delete(j.followed, int32(partition))
			}
		}
	}
}

// takePart makes the coordinator lead or follow an internal topic partition, according to the role of the local
// replica. The coordinator resigns if the replica is unavailable.
func (c *Coordinators) takePart(j journals, partition int32) {
	p, err := c.options.Replicas.Partition(kafka.TopicPartition{Topic: j.topic, Partition: partition})
	if err != nil {
		j.runtime.Resign(partition)
		return
	}
	switch err := p.CheckLeader(kafka.NoLeaderEpoch); {
	case err == nil:
		j.runtime.Lead(partition, p.LeaderEpoch(), journal{p.Journal(), j.codec, c.options.Now})
	case kafka.CodeOf(err) == kafka.NotLeaderOrFollower:
		if before := j.followed[partition]; before != nil && before != p {
			// The replica was recreated, so the coordinator's state must be revalidated against its log.
			j.runtime.Resign(partition)
		}
		j.followed[partition] = p
		j.runtime.Follow(partition, journal{p.Journal(), j.codec, c.options.Now})
	default:
		j.runtime.Resign(partition)
	}
}

// Applied returns the offset up to which the coordinator has applied the records of an internal topic partition, or 0
// if it neither leads nor follows it. Compaction must keep tombstones until they are applied. For partitions of other
// topics, it returns math.MaxInt64.
func (c *Coordinators) Applied(tp kafka.TopicPartition) int64 {
	for _, j := range c.journals {
		if j.topic == tp.Topic {
			return j.runtime.Applied(tp.Partition)
		}
	}
	return math.MaxInt64
}

// HighWatermarkMoved notifies the coordinator of newly committed records in a partition of __consumer_offsets or
// __transaction_state. It does nothing for other topics.
func (c *Coordinators) HighWatermarkMoved(tp kafka.TopicPartition) {
	for _, j := range c.journals {
		if j.topic == tp.Topic {
			j.runtime.Advanced(tp.Partition)
		}
	}
}

// Drain stops the coordinators from serving before a shutdown. It fails the requests that are waiting for other group
// members or for a transaction to end.
func (c *Coordinators) Drain() {
	for _, j := range c.journals {
		j.runtime.Drain()
	}
}
