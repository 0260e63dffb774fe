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

// Options are what a Manager is made of.
type Options struct {
	BrokerID kafka.BrokerID
	Logs     *storage.Manager
	Remote   RemoteLog
	// Hide hides the records of a tiered partition below an offset, and returns false if they are to be removed at once
	// instead (tiering.Manager.Hide). Nil hides nothing.
	Hide func(ctx context.Context, tp kafka.TopicIDPartition, seen, offset int64, disabling bool) (bool, error)
	// OpenTier creates the tier state of a led partition, and returns false if the cluster cannot have one
	// (tiering.Manager.OpenTier). Nil creates none.
	OpenTier func(ctx context.Context, tp kafka.TopicIDPartition) (bool, error)
	// BeyondLocalRetention returns the offset below which local.retention.* allows the remote records of a led partition
	// to be deleted. HandOver makes one of some in-sync followers its leader. Only tiered partitions need the two.
	BeyondLocalRetention func(ctx context.Context, tp kafka.TopicPartition, cfg *settings.TopicConfig) (int64, error)
	HandOver             func(context.Context, kafka.TopicIDPartition, kafka.LeaderEpoch, []kafka.BrokerID) error
	// Propose commits a command to the metadata. Only DeleteRecords on a partition with several replicas needs it.
	Propose func(ctx context.Context, cmd command.Command) (any, error)
	Logger  *slog.Logger
	// FlushByPlaces has the disk waited for as long as the in-sync replicas of a partition are in one place. Without it
	// the logs keep the policy that they have.
	FlushByPlaces bool
	// HeaderOnlyValidation skips the inner records of batches (firn.record.validation=header).
	HeaderOnlyValidation bool
	// RemoteFetchMaxWait is how long a fetch waits for the object store although its own wait is shorter
	// (remote.fetch.max.wait.ms, KIP-1018).
	RemoteFetchMaxWait func() time.Duration
	// Registered reports whether an image has the registration of this process. Until then the broker leads nothing that
	// others have, too: records under a new leader epoch would let a log that has lost its end win an election. Nil: it
	// always has.
	Registered func(*image.Image) bool
	// ChangeISR asks the controller for other in-sync replicas of partitions that this broker leads. The first result has
	// an answer for each ISR change. It may be nil where each partition has one replica.
	ChangeISR func(ctx context.Context, changes []command.ISRChange) ([]error, error)
	// ReplicaLagTimeMax is how long a follower may take to have all that the leader has before it is out of sync
	// (replica.lag.time.max.ms). It goes with ChangeISR.
	ReplicaLagTimeMax func() time.Duration
	// Heavy is told of live traffic, and paces readers and followers that are behind. It may be nil.
	Heavy *heavy.Budget
	// ReadByRack sends consumers to a follower in their rack (replica.selector.class, KIP-392). InTouch goes with it, and
	// reports whether this broker hears what the controller decides.
	ReadByRack bool
	InTouch    func() bool
	// Registerer takes the metrics; nil registers nothing. Series per partition are left out while there are more
	// than MaxPartitionSeries partitions (firn.metrics.partitions.max).
	Registerer         prometheus.Registerer
	MaxPartitionSeries int
	// Committed is called when a partition's high watermark has moved; it must return at once. May be nil.
	Committed func(tp kafka.TopicPartition)
	// Seen is the offset up to which those who keep a view of a partition have seen its records; math.MaxInt64 where
	// nobody does. It may be nil.
	Seen func(tp kafka.TopicPartition) int64
	// Served is called when partitions are served that could not be at first, without a change of the metadata. May be
	// nil.
	Served func()
	// Layers are the broker's settings that topics inherit, those altered at run time from the image included.
	Layers func(*image.Image) settings.BrokerLayers
}

// Manager holds the partitions of this broker and follows the cluster metadata: it is told of each change in order.
type Manager struct {
	options   Options
	validator *record.Validator
	waiters   *purgatory.Purgatory[*Partition]
	settled   chan struct{}                    // closed: waiting for what is committed already is over at once
	sessions  *purgatory.Purgatory[*Session]   // fetches of sessions, which are many partitions each
	copying   *purgatory.Purgatory[*Partition] // fetches of other replicas that have no session
	isrQueue  *isrQueue
	cold      *coldLane
	draining  atomic.Bool
	cutOff    atomic.Bool // by the last look at InTouch
	led       leadersChanged
	copies    leadersChanged
	copied    atomic.Int64                   // bytes, by followers
	counts    map[kafka.TopicID]*topicCounts // used by Apply only
	totals    topicCounts                    // of all topics, those that are gone included

	fetches      fetchCounts
	steppedAside chan struct{} // a token when waiting requests have to look again

	isrChanges  isrChanges
	traffic     quota.Traffic
	remoteReads remoteReads

	// applying holds one token while partitions are opened, changed or removed. That waits for the disk, so it is no
	// mutex.
	applying chan struct{}
	unserved chan struct{} // a token when a partition has got no log
	narrowed []*Partition  // whose ISR has come to be in one place, and that are not flushed since; applying guards it
	// withheld are replicas whose logs are neither used nor deleted before the broker is registered; applying guards it.
	withheld map[kafka.TopicIDPartition]bool

	mu     sync.RWMutex // guards the fields below
	byName map[kafka.TopicPartition]*Partition
	byID   map[kafka.TopicIDPartition]*Partition
	image  *image.Image // the newest that was applied: it also answers for partitions that are not here
}

// NewManager makes a Manager that knows no partitions yet.
func NewManager(options Options) *Manager {
	m := &Manager{
		options:   options,
		counts:    map[kafka.TopicID]*topicCounts{},
		validator: record.NewValidator(),
		waiters:   purgatory.New[*Partition](),
		settled:   make(chan struct{}),
		applying:  make(chan struct{}, 1),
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
	m.steppedAside = make(chan struct{}, 1)
	close(m.settled)
	if options.Registerer != nil {
		options.Registerer.MustRegister(newCollector(m, options.MaxPartitionSeries),
			newFollowerCollector(m, options.MaxPartitionSeries))
	}
	return m
}

// Partition finds a partition by its topic's name. A partition that exists elsewhere is NOT_LEADER_OR_FOLLOWER.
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

// PartitionOf is Partition for a topic name that lies in a request's frame; it does not allocate.
func (m *Manager) PartitionOf(topic []byte, partition int32) (*Partition, error) {
	m.mu.RLock()
	p, ok := m.byName[kafka.TopicPartition{Topic: string(topic), Partition: partition}]
	m.mu.RUnlock()
	if ok {
		return p, nil
	}
	return m.Partition(kafka.TopicPartition{Topic: string(topic), Partition: partition})
}

// PartitionByID finds a partition by its topic's id: a stale id is UNKNOWN_TOPIC_ID.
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

// Drain answers every waiting fetch with what there is, now and from here on: a node that stops lets its clients go.
// Waits for the disk go on, since they end by themselves.
func (m *Manager) Drain() {
	m.draining.Store(true)
	m.WakeAll()
}

// WakeAll lets every waiting operation look again, after something that concerns all partitions, such as a
// failed log directory.
func (m *Manager) WakeAll() {
	waiting := map[*Session]bool{}
	for _, p := range m.Partitions() {
		m.waiters.Check(p)
		m.copying.Check(p)
		for _, session := range p.subscribers.mark(everybody, nil) {
			waiting[session] = true
		}
	}
	for session := range waiting { // once everything is marked: one look at thousands of partitions is enough
		m.sessions.Check(session)
	}
}

// Wake lets who waits for a partition look again, after something that its log alone knows.
func (m *Manager) Wake(tp kafka.TopicPartition) {
	if p, err := m.Partition(tp); err == nil {
		p.changed()
		p.offerResignation()
	}
}

// Apply follows the metadata from one image to the next. It is called in order, by one goroutine, and returns when
// this broker serves what the image says: a topic is answered as created only after its logs exist.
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
	if len(delta.BrokersChanged) > 0 {
		m.learnBrokers(next)
	}
	m.flushNarrowed()
}

func (m *Manager) registered(img *image.Image) bool {
	return m.options.Registered == nil || m.options.Registered(img)
}

// reset compares all there is with an image that did not come one change at a time.
func (m *Manager) reset(next *image.Image) {
	var gone []*Partition
	for _, p := range m.Partitions() {
		// The image may skip a deletion and its undo.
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
