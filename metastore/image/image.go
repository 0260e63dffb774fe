package image

import (
	"iter"
	"maps"
	"slices"

	radix "github.com/hashicorp/go-immutable-radix"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// Image is the cluster's metadata as of one index of the metadata log. The exported fields are for reading only.
type Image struct {
	Index          uint64 // the log index of the last applied command
	ClusterID      kafka.UUID
	Controller     kafka.BrokerID // the node that leads the metadata quorum, as far as this node knows
	ControllerTerm uint64         // the term in which this node is the controller, or 0; see command.InTerm
	Brokers        []*Broker      // sorted by id
	NextProducerID int64
	ElapsedMs      int64   // the highest elapsed time in any command; counts the cluster's running time, not wall time
	Voters         []Voter // the desired voters, sorted by id; empty if the cluster has always been a single node

	Erasures []*Erasure // the running and the most recently finished erasures, oldest first

	byName        *radix.Tree // normalised name → *entry
	byID          *radix.Tree // topic id → *entry
	deleted       *radix.Tree // topic id → *DeletedTopic
	usage         hashed[int] // log directory id → number of replicas in it
	brokerConfigs map[string]map[string]string
	groupConfigs  map[string]map[string]string
	features      map[string]int16
	attachments   []*Attachment
	links         []*Link
	acls          *aclIndex // nil until the first ACL is added
	credentials   table[access.Credential]
	quotas        table[access.Quota]
}

// Endpoint is an advertised address of a broker.
type Endpoint struct {
	Name     string // the listener name
	Host     string
	Port     int32
	Protocol string
}

// Voter is a node that is configured to vote in the metadata quorum.
type Voter struct {
	ID      kafka.BrokerID
	Address string // host:port of its controller listener
}

// Broker is a registered broker.
type Broker struct {
	ID          kafka.BrokerID
	Epoch       int64 // the broker epoch, which increases with each registration
	Incarnation kafka.UUID
	Rack        *string
	Listeners   []Endpoint
	Directories []kafka.UUID // the ids of its online log directories
	Features    []FeatureRange
	Fenced      bool // leads no partition, and is not advertised to clients
	Stopping    bool // is in controlled shutdown, and gets no new leaderships
	// Boot is the operating system's boot id when the broker registered, or zero if it reported none. Unflushed writes
	// survive as long as the boot id stays the same.
	Boot  kafka.UUID
	Flush Flush
	// Sickness is why the broker is unhealthy, if it is. The controller sets it, and a new registration clears it.
	Sickness Sickness
}

// Flush is a broker's flush policy; see command.Flush.
type Flush uint8

// FeatureRange is the range of levels of a feature that a broker supports.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// Serves reports whether a log directory of the broker is online. A zero id counts as online, and so does any directory
// of a broker that has reported none.
func (b *Broker) Serves(directory kafka.UUID) bool {
	return directory.IsZero() || len(b.Directories) == 0 || slices.Contains(b.Directories, directory)
}

// Topic is a topic with its partitions; Partitions[i] is partition i. Successive images share unchanged partitions.
type Topic struct {
	ID         kafka.TopicID
	Name       string
	Internal   bool
	Configs    map[string]string // the topic-level overrides, without defaults
	Partitions []*Partition
	// Origins are the clusters that have written objects of the topic: a restored topic keeps using the objects of its
	// predecessors. This cluster is last, unless the topic is attached (see Source). Empty means only this cluster.
	Origins []kafka.UUID
	// ReplicationFactor is the target replica count of each partition; see WantedReplicas. 0 means the current count.
	ReplicationFactor int16
	// FirstEpoch is the leader epoch in which the topic's last deletion was undone, or 0. A local log from before that
	// epoch is outdated. FormerNames are the names that the topic had before an undo renamed it.
	FirstEpoch  kafka.LeaderEpoch
	FormerNames []string
	// Source identifies the Attachment of a topic that belongs to another cluster, and is zero otherwise. The Origins of
	// such a topic do not include this cluster.
	Source kafka.UUID
	// Link is the topic's link state, or nil if it has none. It stays set while copying is paused or stopped, and after a
	// promotion.
	Link *TopicLink
}

// WantedReplicas returns the target replica count of each partition. A partition may have fewer replicas, for example
// if there were too few brokers when it was created.
func (t *Topic) WantedReplicas() int {
	if len(t.Partitions) > 0 {
		return max(int(t.ReplicationFactor), len(t.Partitions[0].Target())) // a reassignment may have added replicas
	}
	return int(t.ReplicationFactor)
}

// Origin is shorthand for TopicInfo.Origin.
func (t *Topic) Origin() int { return t.TopicInfo().Origin() }

// OriginID is shorthand for TopicInfo.OriginID.
func (t *Topic) OriginID(own kafka.UUID, origin int) kafka.UUID {
	return t.TopicInfo().OriginID(own, origin)
}

// Partition is a partition's replica assignment, leader and ISR.
type Partition struct {
	Leader         kafka.BrokerID // kafka.NoBroker if there is none
	Epoch          kafka.LeaderEpoch
	PartitionEpoch int32 // grows with every change of leader, replicas or ISR
	Replicas       []kafka.BrokerID
	Directories    []kafka.UUID // the log directory of each replica, in the order of Replicas
	ISR            []kafka.BrokerID
	Tier           *TierState // the state of the partition's remote segments; nil until tiering begins

	// MinISR is the ISR size that is required to commit records. The controller derives it from the settings, and it is 0
	// until then. See Minimum.
	MinISR int32
	// Eligible are the eligible leader replicas (KIP-966). They are not in the ISR but have every committed record,
	// because they left while the ISR was too small to commit.
	Eligible []kafka.BrokerID
	// Witnesses are the replicas that were in the ISR or eligible when a leader was last heard from. One of them has every
	// committed record, so an election can compare their logs if no trusted replica is left. An empty list means that the
	// current ISR and eligible replicas are enough. Unheard is the metadata index of the change that set the list, which
	// the leader may not have applied yet.
	Witnesses []kafka.BrokerID
	Unheard   uint64
	// Restarted lists the witnesses that returned from an unclean shutdown with logs that are probably complete, typically
	// because the machine did not reboot. Their volumes may still have dropped unflushed writes. They are in the ISR or
	// eligible only while there is no leader.
	Restarted []kafka.BrokerID
	// Adding and Removing describe a reassignment: the Removing replicas leave once the Adding ones are in sync. A replica
	// that one reassignment added and a second one drops can be in both.
	Adding, Removing []kafka.BrokerID
	// SourceEpochs are the leader epochs of an attached partition's records, as far as they are known.
	SourceEpochs epochs.History
	// Deleted is the last DeleteRecords that some replica may have missed. It matters only while Tier is nil.
	Deleted Deletion
}

// Deletion records that a partition's records below Offset are deleted, if they were written in leader epoch Epoch or
// earlier. Records of later epochs are exempt, because they can reuse those offsets after an unclean election. The zero
// value deletes nothing.
type Deletion struct {
	Offset int64
	Epoch  kafka.LeaderEpoch
}

// Minimum returns the ISR size that is required to commit records. Until the controller has set MinISR, that is the
// number of replicas without those being added.
func (p *Partition) Minimum() int {
	if p.MinISR == 0 {
		return len(p.Replicas) - len(p.Adding)
	}
	return int(p.MinISR)
}

// CountsOn reports whether a replica is in the ISR or eligible, and so is expected to have every committed record.
func (p *Partition) CountsOn(broker kafka.BrokerID) bool {
	return slices.Contains(p.ISR, broker) || slices.Contains(p.Eligible, broker)
}

// CanSpare reports whether a replica is in the ISR or eligible, and is not the only such replica.
func (p *Partition) CanSpare(broker kafka.BrokerID) bool {
	return len(p.ISR)+len(p.Eligible) > 1 && p.CountsOn(broker)
}

// Directory returns the id of the log directory that holds a broker's replica, or zero if the broker has no replica or
// the directory is unknown.
func (p *Partition) Directory(broker kafka.BrokerID) kafka.UUID {
	if i := slices.Index(p.Replicas, broker); i >= 0 && i < len(p.Directories) {
		return p.Directories[i]
	}
	return kafka.UUID{}
}

// TierState describes the remote part of a partition, the offsets [Start, End). Start is also the log start offset, but
// clients see VisibleStart.
type TierState struct {
	Start int64
	End   int64
	// The epoch of the last leader that changed the manifest, its offsets or the hidden ranges.
	LeaderEpoch kafka.LeaderEpoch
	// Version increases with each change of the manifest, its offsets or the hidden ranges, so that a command based on an
	// older state can be rejected. TierCleaned and DelayCleaner do not change it.
	Version  int64
	Bytes    int64 // total size of the remote segments that are part of the log
	Segments int64
	Cleaned  Cleaned // compaction progress; zero until it is first reported
	// EndEpoch is the leader epoch of the last record before End. 0 means unknown, as after a version 1 commit or
	// a restore, unless EndsInEpochZero is set: see HasEndEpoch.
	EndEpoch        kafka.LeaderEpoch
	EndsInEpochZero bool
	Undo            Undo
	// Ceiling is the lowest offset for a new record after a data loss, or 0. It prevents the reuse of offsets at which
	// clients may have seen records that are now lost. It has no effect once the log has reached it, and is cleared once
	// End has reached it.
	Ceiling int64
}

// HasEndEpoch reports whether EndEpoch is known.
func (t *TierState) HasEndEpoch() bool { return t.EndEpoch > 0 || t.EndsInEpochZero }

// LastEpoch returns EndEpoch, or kafka.NoLeaderEpoch if it is unknown.
func (t *TierState) LastEpoch() kafka.LeaderEpoch {
	if !t.HasEndEpoch() {
		return kafka.NoLeaderEpoch
	}
	return t.EndEpoch
}

// Cleaned is the log cleaner's progress in the remote segments.
type Cleaned struct {
	Offset int64 // the first dirty offset
	// FirstDue, LastDue and Held describe the tombstones and transaction markers left for a later compaction to remove;
	// see storage.Leftovers.
	FirstDue, LastDue, Held int64
}

// Empty returns the image of a cluster that has applied no commands.
func Empty() *Image {
	return &Image{Controller: kafka.NoBroker, byName: radix.New(), byID: radix.New(), deleted: radix.New()}
}

// Broker finds a registered broker.
func (i *Image) Broker(id kafka.BrokerID) (*Broker, bool) {
	at, found := slices.BinarySearchFunc(i.Brokers, id, compareBroker)
	if !found {
		return nil, false
	}
	return i.Brokers[at], true
}

// Alive returns a broker if it is registered and not fenced.
func (i *Image) Alive(id kafka.BrokerID) (*Broker, bool) {
	broker, known := i.Broker(id)
	if !known || broker.Fenced {
		return nil, false
	}
	return broker, true
}

// AliveBrokers returns the unfenced brokers, ordered by id.
func (i *Image) AliveBrokers() []*Broker {
	fenced := func(broker *Broker) bool { return broker.Fenced }
	if !slices.ContainsFunc(i.Brokers, fenced) {
		return i.Brokers
	}
	return slices.DeleteFunc(slices.Clone(i.Brokers), fenced)
}

func compareBroker(broker *Broker, id kafka.BrokerID) int { return int(broker.ID) - int(id) }

// Topic finds a topic by its name, with the list of its partitions. TopicInfo is cheaper if the list is not needed.
func (i *Image) Topic(name string) (*Topic, bool) { return topicOf(i.named(name)) }

// TopicByID finds a topic by its id.
func (i *Image) TopicByID(id kafka.TopicID) (*Topic, bool) { return topicOf(i.withID(id)) }

// Collision returns the topic whose name differs from name only in its use of '.' and '_'. Kafka does not allow two
// such topics, because their metric names would be the same.
func (i *Image) Collision(name string) (*Topic, bool) {
	found := i.collision(name)
	if found == nil || found.base.Name == name {
		return nil, false
	}
	return found.topic(), true
}

func topicOf(found *entry) (*Topic, bool) {
	if found == nil {
		return nil, false
	}
	return found.topic(), true
}

// named returns the entry of a topic, or nil.
func (i *Image) named(name string) *entry {
	if found := i.collision(name); found != nil && found.base.Name == name {
		return found
	}
	return nil
}

func (i *Image) collision(name string) *entry {
	var buffer [MaxTopicNameLength]byte
	value, _ := i.byName.Get(appendNormalised(buffer[:0], name))
	found, _ := value.(*entry)
	return found
}

func (i *Image) withID(id kafka.TopicID) *entry {
	value, _ := i.byID.Get(id[:])
	found, _ := value.(*entry)
	return found
}

// Topics yields all topics, in the order of their names with '.' and '_' taken as the same.
func (i *Image) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		walk := i.byName.Root().Iterator()
		for {
			_, value, more := walk.Next()
			if !more || !yield(value.(*entry).topic()) {
				return
			}
		}
	}
}

// TopicCount is the number of topics.
func (i *Image) TopicCount() int { return i.byName.Len() }

// Partition finds a partition by its topic's name.
func (i *Image) Partition(tp kafka.TopicPartition) (*Partition, bool) {
	topic := i.named(tp.Topic)
	if topic == nil {
		return nil, false
	}
	return topic.partition(tp.Partition)
}

// PartitionByID finds a partition by its topic's id.
func (i *Image) PartitionByID(tp kafka.TopicIDPartition) (*Partition, bool) {
	topic := i.withID(tp.ID)
	if topic == nil {
		return nil, false
	}
	return topic.partition(tp.Partition)
}

// BrokerConfig returns the dynamic settings of one broker (name is its id in decimal) or, for "", the cluster-wide
// defaults. The map is nil if there are none, and must not be modified.
func (i *Image) BrokerConfig(name string) map[string]string { return i.brokerConfigs[name] }

// BrokerConfigNames returns the sorted names for which BrokerConfig has dynamic settings: broker ids, and "" for the
// defaults. It omits the names produced by StaticConfigName.
func (i *Image) BrokerConfigNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(i.brokerConfigs)), isStaticConfigName)
}

// GroupConfig returns the settings of a group. The map is nil if there are none, and must not be modified.
func (i *Image) GroupConfig(group string) map[string]string { return i.groupConfigs[group] }

// GroupConfigNames returns the sorted names of the groups that have settings. The groups need not exist.
func (i *Image) GroupConfigNames() []string { return slices.Sorted(maps.Keys(i.groupConfigs)) }

// FeatureLevel is the finalized level of a feature, 0 if it has none.
func (i *Image) FeatureLevel(name string) int16 { return i.features[name] }

// Supports reports whether the cluster's feature level is at least level, a constant of package feature.
func (i *Image) Supports(level int16) bool { return i.FeatureLevel(feature.Name) >= level }

// Features returns the sorted names of the finalized features.
func (i *Image) Features() []string { return slices.Sorted(maps.Keys(i.features)) }
