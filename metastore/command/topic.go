package command

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// NewPartition is the replica assignment of a new partition. The first replica is the preferred leader.
type NewPartition struct {
	Replicas    []kafka.BrokerID
	Directories []kafka.UUID // the log directory of each replica, in the order of Replicas
}

// NewTopic is one topic of CreateTopics.
type NewTopic struct {
	ID         kafka.TopicID
	Name       string
	Internal   bool
	Configs    map[string]string
	Partitions []NewPartition
	// ReplicationFactor is the target replica count, which may exceed the initial assignment. 0 means the assigned count.
	ReplicationFactor int16
}

// CreateTopics creates topics, each independently. The result is a []TopicResult in the same order.
type CreateTopics struct {
	Topics []NewTopic
}

// TopicResult is the result for one topic of CreateTopics, RestoreTopics or FollowLink.
type TopicResult struct {
	ID   kafka.TopicID
	Name string
	Err  error
}

// Type is TypeCreateTopics.
func (CreateTopics) Type() Type { return TypeCreateTopics }

// minNewTopicBytes is the minimum encoded size of a NewTopic: the id, an empty name, a flag and two empty lists.
const minNewTopicBytes = 16 + 1 + 1 + 1 + 1

// bodyVersion is 2 if a topic has a replication factor.
func (c CreateTopics) bodyVersion() uint8 {
	if slices.ContainsFunc(c.Topics, func(topic NewTopic) bool { return topic.ReplicationFactor != 0 }) {
		return version2
	}
	return version1
}

func (c CreateTopics) appendBody(dst []byte) []byte {
	version := c.bodyVersion()
	dst = binary.AppendUvarint(dst, uint64(len(c.Topics)))
	for _, topic := range c.Topics {
		dst = append(dst, topic.ID[:]...)
		dst = AppendString(dst, topic.Name)
		dst = AppendBool(dst, topic.Internal)
		dst = AppendConfigs(dst, topic.Configs)
		dst = appendNewPartitions(dst, topic.Partitions)
		if version > version1 {
			dst = binary.AppendVarint(dst, int64(topic.ReplicationFactor))
		}
	}
	return dst
}

func readCreateTopics(c *Cursor, version uint8) Command {
	return CreateTopics{Topics: readList(c, minNewTopicBytes, func(c *Cursor) NewTopic {
		topic := NewTopic{
			ID:         c.UUID(),
			Name:       c.String(),
			Internal:   c.Bool(),
			Configs:    c.Configs(),
			Partitions: readNewPartitions(c),
		}
		if version > version1 {
			topic.ReplicationFactor = c.Int16()
		}
		return topic
	})}
}

// WantReplicas sets a topic's target replica count. The controller adds the replicas later, if there are enough
// brokers. It has no result beyond the error.
type WantReplicas struct {
	TopicID           kafka.TopicID
	ReplicationFactor int16
}

// Type is TypeWantReplicas.
func (WantReplicas) Type() Type { return TypeWantReplicas }

func (c WantReplicas) appendBody(dst []byte) []byte {
	return binary.AppendVarint(append(dst, c.TopicID[:]...), int64(c.ReplicationFactor))
}

func appendNewPartitions(dst []byte, partitions []NewPartition) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(partitions)))
	for _, partition := range partitions {
		dst = AppendBrokers(dst, partition.Replicas)
		dst = AppendUUIDs(dst, partition.Directories)
	}
	return dst
}

func readNewPartitions(c *Cursor) []NewPartition {
	const minBytes = 2 // two empty lists
	return readList(c, minBytes, func(c *Cursor) NewPartition {
		return NewPartition{Replicas: c.Brokers(), Directories: c.UUIDs()}
	})
}

// DeleteTopic removes a topic. If the topic is tiered, a DeletedTopic marker tracks its objects in the bucket until
// TopicCollected. It has no result beyond the error.
type DeleteTopic struct {
	ID        kafka.TopicID
	ElapsedMs int64
	Keep      bool // keep the topic's objects in the bucket (firn.remote.delete=false)
	// DeletedAt is the deletion time in Unix milliseconds, or 0 if the deletion cannot be undone. An undo is possible for
	// a tenth of the age of the oldest record, clamped to [MinWaitMs, MaxWaitMs]. Hidden records that expire later, or a
	// late last upload, extend that time; see image.DeletedTopic. With Keep, there is no time limit.
	DeletedAt            int64
	MinWaitMs, MaxWaitMs int64
	// Fence guards against a delayed deletion: the command is rejected if an undo has brought the topic back with a first
	// leader epoch of at least Fence. 0 disables the check.
	Fence kafka.LeaderEpoch
}

// UndoneError returns the error for a deletion that was requested before an undo brought the topic back. It is
// retriable, because the request may in fact be new, and have reached a broker that had not yet seen the undo.
func UndoneError(topic string) error {
	return fmt.Errorf("topic %q was brought back after its deletion was requested; repeat the request to delete it: %w",
		topic, kafka.NotController)
}

// bodyVersion returns 4 if Fence is set, 3 if DeletedAt is set, and otherwise 2.
func (c DeleteTopic) bodyVersion() uint8 {
	switch {
	case c.Fence != 0:
		return version4
	case c.DeletedAt != 0:
		return version3
	}
	return version2
}

// Type is TypeDeleteTopic.
func (DeleteTopic) Type() Type { return TypeDeleteTopic }

func (c DeleteTopic) appendBody(dst []byte) []byte {
	dst = append(dst, c.ID[:]...)
	dst = binary.AppendVarint(dst, c.ElapsedMs)
	dst = AppendBool(dst, c.Keep)
	if c.bodyVersion() == version2 {
		return dst
	}
	dst = appendVarints(dst, c.DeletedAt, c.MinWaitMs, c.MaxWaitMs)
	if c.bodyVersion() == version3 {
		return dst
	}
	return binary.AppendVarint(dst, int64(c.Fence))
}

func readDeleteTopic(c *Cursor, version uint8) Command {
	cmd := DeleteTopic{ID: c.UUID(), ElapsedMs: c.Int64()}
	if version > version1 {
		cmd.Keep = c.Bool()
	}
	if version > version2 {
		cmd.DeletedAt, cmd.MinWaitMs, cmd.MaxWaitMs = c.Int64(), c.Int64(), c.Int64()
	}
	if version > version3 {
		cmd.Fence = c.LeaderEpoch()
	}
	return cmd
}

// CreatePartitions adds partitions to a topic that has exactly Existing of them, so that only one of two concurrent
// requests succeeds. It has no result beyond the error.
type CreatePartitions struct {
	TopicID    kafka.TopicID
	Existing   int32
	Partitions []NewPartition
}

// Type is TypeCreatePartitions.
func (CreatePartitions) Type() Type { return TypeCreatePartitions }

func (c CreatePartitions) appendBody(dst []byte) []byte {
	dst = append(dst, c.TopicID[:]...)
	dst = binary.AppendVarint(dst, int64(c.Existing))
	return appendNewPartitions(dst, c.Partitions)
}

func readCreatePartitions(c *Cursor) Command {
	return CreatePartitions{TopicID: c.UUID(), Existing: c.Int32(), Partitions: readNewPartitions(c)}
}

// ResourceType is the type of a config resource, numbered as in Kafka's protocol.
type ResourceType int8

// The types of resource that have dynamic settings.
const (
	ResourceTopic  ResourceType = 2
	ResourceBroker ResourceType = 4
	ResourceGroup  ResourceType = 32
)

// ConfigOp sets one setting, or deletes it if Value is nil. The proposer turns a client's APPEND or SUBTRACT operation
// into the complete new value.
type ConfigOp struct {
	Name  string
	Value *string
}

// AlterConfigs changes the dynamic settings of one resource. It has no result beyond the error. The proposer validates
// the values, because the set of valid values may differ between releases, while the state machine must behave the same
// in all of them. The state machine does enforce the rules of topic states, such as a legal hold.
type AlterConfigs struct {
	Resource ResourceType
	Name     string // the topic or group name, or the broker id; "" is the default for all brokers
	Ops      []ConfigOp
}

// Type is TypeAlterConfigs.
func (AlterConfigs) Type() Type { return TypeAlterConfigs }

func (c AlterConfigs) appendBody(dst []byte) []byte {
	dst = append(dst, byte(c.Resource))
	dst = AppendString(dst, c.Name)
	dst = binary.AppendUvarint(dst, uint64(len(c.Ops)))
	for _, op := range c.Ops {
		dst = AppendString(dst, op.Name)
		dst = AppendNullableString(dst, op.Value)
	}
	return dst
}

func readAlterConfigs(c *Cursor) Command {
	const minBytes = 2 // an empty name and no value
	return AlterConfigs{
		Resource: ResourceType(c.Uint8()),
		Name:     c.String(),
		Ops: readList(c, minBytes, func(c *Cursor) ConfigOp {
			return ConfigOp{Name: c.String(), Value: c.NullableString()}
		}),
	}
}

// BumpLeaderEpochs starts a new leader epoch in every partition that the broker leads. After an unclean shutdown the
// broker may have lost unflushed records, and new records at those offsets must have a different epoch (KIP-101). The
// result is an EpochsBumped.
type BumpLeaderEpochs struct {
	Broker kafka.BrokerID
}

// EpochsBumped is the result of BumpLeaderEpochs.
type EpochsBumped struct {
	Partitions int
}

// Type is TypeBumpLeaderEpochs.
func (BumpLeaderEpochs) Type() Type { return TypeBumpLeaderEpochs }

func (c BumpLeaderEpochs) appendBody(dst []byte) []byte {
	return binary.AppendVarint(dst, int64(c.Broker))
}
