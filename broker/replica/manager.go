package replica

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/purgatory"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Options configure a Manager.
type Options struct {
	BrokerID kafka.BrokerID
	Logs     *storage.Manager
	Remote   RemoteLog
	// Recall reads a partition's leader epochs from the bucket. It may be nil.
	Recall storage.Recall
	// Hide hides the records of a tiered partition below an offset, and returns false if they are to be removed at once
	// instead (tiering.Manager.Hide). Nil hides nothing.
	Hide func(ctx context.Context, tp kafka.TopicIDPartition, seen, offset int64, disabling bool) (bool, error)
	// OpenTier creates the tier state of a partition that this broker leads, and returns false if the cluster does not
	// support that (tiering.Manager.OpenTier). It may be nil.
	OpenTier func(ctx context.Context, tp kafka.TopicIDPartition) (bool, error)
	// BeyondLocalRetention returns the offset below which the remote records of a partition that this broker leads have
	// exceeded local.retention.*. Only tiered partitions need it. HandOver transfers a partition's leadership to one of
	// the given in-sync followers.
	BeyondLocalRetention func(ctx context.Context, tp kafka.TopicPartition, cfg *settings.TopicConfig) (int64, error)
	// Download copies the remote records that precede the log of a partition that this broker leads into that log, until
	// wanted returns false.
	Download func(ctx context.Context, id kafka.TopicIDPartition, log *storage.Log, wanted func() bool) error
	HandOver func(context.Context, kafka.TopicIDPartition, kafka.LeaderEpoch, []kafka.BrokerID) error
	// Propose commits a command to the metadata. Only DeleteRecords on a partition with several replicas needs it.
	Propose func(ctx context.Context, cmd command.Command) (any, error)
	Logger  *slog.Logger
	// FlushByFailureDomain makes commits wait for a flush while a partition's ISR is within one failure domain. Otherwise
	// logs keep their flush policy.
	FlushByFailureDomain bool
	// HeaderOnlyValidation validates only the header and checksum of produced batches, except in compacted topics
	// (firn.record.validation=header).
	HeaderOnlyValidation bool
	// RemoteFetchMaxWait returns how long a fetch may wait for the object store or the disk, even if its own max wait is
	// shorter (remote.fetch.max.wait.ms, KIP-1018).
	RemoteFetchMaxWait func() time.Duration
	// Registered reports whether an image contains the registration of this process. Until then, the broker leads no
	// replicated partition: records in a new leader epoch would let a log that has lost its tail win an election. Nil
	// means always registered.
	Registered func(*image.Image) bool
	// ChangeISR sends ISR changes for partitions that this broker leads to the controller. Its first result has an error,
	// or nil, for each change. It may be nil if no partition is replicated.
	ChangeISR func(ctx context.Context, changes []command.ISRChange) ([]error, error)
	// ReplicaLagTimeMax returns how long a follower may fail to catch up before it is out of sync
	// (replica.lag.time.max.ms). ChangeISR requires it.
	ReplicaLagTimeMax func() time.Duration
	// Heavy is the budget for background work. It is notified of live traffic, and throttles lagging consumers and
	// followers. It may be nil.
	Heavy *heavy.Budget
	// ReadByRack redirects consumers to a follower in their rack (replica.selector.class, KIP-392). It requires InTouch,
	// which reports whether this broker is receiving metadata updates.
	ReadByRack bool
	InTouch    func() bool
	// Registerer registers the metrics, and may be nil. Per-partition series are omitted while there are more than
	// MaxPartitionSeries partitions (firn.metrics.partitions.max).
	Registerer         prometheus.Registerer
	MaxPartitionSeries int
	// Committed is called when a partition's high watermark has moved; it must return at once. May be nil.
	Committed func(tp kafka.TopicPartition)
	// Seen returns the offset up to which this broker's coordinator has read a partition, or math.MaxInt64 if the topic
	// does not store coordinator state. It caps the compaction progress that the replica reports. It may be nil.
	Seen func(tp kafka.TopicPartition) int64
	// Served is called after a background retry has given a usable log to partitions whose log was missing, offline or
	// corrupt. It may be nil.
	Served func()
	// Layers returns the broker settings that topics inherit, including the dynamic ones of the image.
	Layers func(*image.Image) settings.BrokerLayers
}

// Manager holds the partitions of this broker, and applies metadata changes to them in order.
type Manager struct {
	options   Options
	validator *record.Validator
	waiters   *purgatory.Purgatory[*Partition]
	settled   chan struct{}                    // always closed; used for waits that are already complete
	sessions  *purgatory.Purgatory[*Session]   // delayed fetches with a session, keyed by session
	copying   *purgatory.Purgatory[*Partition] // delayed follower fetches without a session
	isrQueue  *isrQueue
	cold      *coldLane
	draining  atomic.Bool
	cutOff    atomic.Bool // the broker is not receiving metadata updates: Options.InTouch last returned false
	led       leadersChanged
	copies    leadersChanged
	copied    atomic.Int64                   // bytes sent to followers
	counts    map[kafka.TopicID]*topicCounts // guarded by applying
	totals    topicCounts                    // the counters summed over all topics, including deleted ones

	fetches fetchCounts
	alone   atomic.Bool   // see Isolate
	recheck chan struct{} // signals that delayed operations must be rechecked

	isrChanges  isrChanges
	traffic     quota.Traffic
	remoteReads remoteReads
	pause       pause
	corruptLogs atomic.Pointer[[]kafka.TopicIDPartition] // written by watchCorrupt

	// applying is a semaphore held while partitions are opened, changed or removed. It is not a mutex, because that
	// work waits for the disk.
	applying chan struct{}
	unserved chan struct{} // signals that a partition has no usable log
	corrupt  chan struct{} // signals that a log has a corrupt segment
	narrowed []*Partition  // partitions just switched to group commit, for flushNarrowed; guarded by applying
	// withheld is the set of replicas whose possibly stale logs must be neither used nor deleted until the broker has
	// registered again (see leaveUnseen). It is guarded by applying.
	withheld map[kafka.TopicIDPartition]bool

	mu     sync.RWMutex // guards the fields below
	byName map[kafka.TopicPartition]*Partition
	byID   map[kafka.TopicIDPartition]*Partition
	image  *image.Image // the latest image passed to Apply, also used for partitions on other brokers
}

// NewManager returns a Manager without partitions.
func NewManager(options Options) *Manager {
	m := &Manager{
		options:   options,
		counts:    map[kafka.TopicID]*topicCounts{},
		validator: record.NewValidator(),
		waiters:   purgatory.New[*Partition](),
		settled:   make(chan struct{}),
		applying:  make(chan struct{}, 1),
		corrupt:   make(chan struct{}, 1),
		unserved:  make(chan struct{}, 1),
		withheld:  map[kafka.TopicIDPartition]bool{},
		sessions:  purgatory.New[*Session](),
		copying:   purgatory.New[*Partition](),
		isrQueue:  newISRQueue(),
		cold:      newColdLane(options.Registerer),
		led:       newLeadersChanged(),
		copies:    newLeadersChanged(),
		byName:    map[kafka.TopicPartition]*Partition{},
		byID:      map[kafka.TopicIDPartition]*Partition{},
		image:     image.Empty(),
	}
	m.recheck = make(chan struct{}, 1)
	close(m.settled)
	if options.Registerer != nil {
		options.Registerer.MustRegister(newCollector(m, options.MaxPartitionSeries),
			newFollowerCollector(m, options.MaxPartitionSeries))
	}
	return m
}

// Partition returns this broker's replica of a partition. The error is NOT_LEADER_OR_FOLLOWER if only other brokers
// have the partition, and UNKNOWN_TOPIC_OR_PARTITION if it does not exist.
func (m *Manager) Partition(tp kafka.TopicPartition) (*Partition, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if p, ok := m.byName[tp]; ok {
		return p, nil
	}
	if _, ok := m.image.Partition(tp); ok {
		return nil, kafka.NotLeaderOrFollower
	}
	return nil, kafka.UnknownTopicOrPartition
}

// PartitionOf is like Partition, but takes the topic name as bytes from a request buffer. It does not allocate if the
// partition is found.
func (m *Manager) PartitionOf(topic []byte, partition int32) (*Partition, error) {
	m.mu.RLock()
	p, ok := m.byName[kafka.TopicPartition{Topic: string(topic), Partition: partition}]
	m.mu.RUnlock()
	if ok {
		return p, nil
	}
	return m.Partition(kafka.TopicPartition{Topic: string(topic), Partition: partition})
}

// PartitionByID is like Partition, but takes a topic id. The error is UNKNOWN_TOPIC_ID if no topic has that id.
func (m *Manager) PartitionByID(tp kafka.TopicIDPartition) (*Partition, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if p, ok := m.byID[tp]; ok {
		return p, nil
	}
	topic, ok := m.image.TopicInfoByID(tp.ID)
	switch {
	case !ok:
		return nil, kafka.UnknownTopicID
	case topic.Has(tp.Partition):
		return nil, kafka.NotLeaderOrFollower
	}
	return nil, kafka.UnknownTopicOrPartition
}

// Partitions lists the partitions of this broker, in no order.
func (m *Manager) Partitions() []*Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := make([]*Partition, 0, len(m.byName))
	for _, p := range m.byName {
		all = append(all, p)
	}
	return all
}

// Drain makes all waiting and future fetches complete immediately, so that a stopping node releases its clients. Waits
// from AwaitCommit continue, because they end on their own.
func (m *Manager) Drain() {
	m.draining.Store(true)
	m.WakeAll()
}

// WakeAll rechecks all delayed operations after an event that affects every partition, such as a log directory failure.
func (m *Manager) WakeAll() {
	waiting := map[*Session]bool{}
	for _, p := range m.Partitions() {
		p.changes.Add(1)
		m.waiters.Check(p)
		m.copying.Check(p)
		for _, session := range p.subscribers.mark(everybody, nil) {
			waiting[session] = true
		}
	}
	for session := range waiting { // check each session once, after all its partitions are marked
		m.sessions.Check(session)
	}
}

// Wake rechecks a partition's delayed operations after an event in its log.
func (m *Manager) Wake(tp kafka.TopicPartition) {
	if p, err := m.Partition(tp); err == nil {
		p.changed()
		p.offerResignation()
	}
}

// Apply applies a metadata change. One goroutine calls it, in order. It returns once this broker serves the new image,
// so that a topic is reported as created only after its logs exist.
func (m *Manager) Apply(next *image.Image, delta image.Delta) {
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	m.mu.Lock()
	joins := !next.Alone() && !m.registered(m.image) && m.registered(next)
	m.image = next
	m.mu.Unlock()
	if delta.Reset || joins {
		m.reset(next)
		m.flushNarrowed()
		return
	}
	for _, topic := range delta.TopicsDeleted {
		m.removeTopic(topic)
	}
	m.leave(next, delta.PartitionsChanged)
	m.applyTopics(next, slices.Values(delta.TopicsCreated))
	for _, resource := range delta.ConfigsChanged {
		m.applyConfigs(next, resource)
	}
	m.applyChanges(next, delta.PartitionsChanged)
	m.applyChanges(next, delta.TierChanged)
	if delta.FeaturesChanged { // the level decides whether brokers without a rack are one failure domain
		m.applyTopics(next, next.Topics())
	}
	if len(delta.BrokersChanged) > 0 {
		m.learnBrokers(next)
	}
	m.flushNarrowed()
}

func (m *Manager) registered(img *image.Image) bool {
	return m.options.Registered == nil || m.options.Registered(img)
}

// reset reconciles all partitions with an image that comes without a list of changes, such as a snapshot.
func (m *Manager) reset(next *image.Image) {
	var gone []*Partition
	for _, p := range m.Partitions() {
		// The topic may have been deleted and restored by an undo since the previous image. Its FirstEpoch reveals that.
		topic, ok := next.TopicInfoByID(p.id.ID)
		reattached := p.Attached() && (topic.Name != p.topicPartition.Topic || topic.Source != p.source)
		if !ok || p.LeaderEpoch() < topic.FirstEpoch || reattached {
			gone = append(gone, p)
		}
	}
	m.remove(gone)
	m.leaveUnseen(next)
	m.removeUnclaimed(next)
	m.applyTopics(next, next.Topics())
}
