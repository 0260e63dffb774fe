package machine

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
)

// Type is a group type, as reported by ListGroups.
type Type string

// The types of groups.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer" // KIP-848
	Share    Type = "share"    // KIP-932
	Streams  Type = "streams"  // KIP-1071
)

// Group is the part of a group's state machine that is common to all protocols. Protocol-specific requests, such as
// JoinGroup or ConsumerGroupHeartbeat, are methods of the concrete types. The interface is large because its only
// caller needs all of it.
type Group interface {
	// NextDeadline returns when Tick should next be called, or false if the group has no deadline. The coordinator calls
	// it after each event.
	NextDeadline() (time.Time, bool)
	// Tick handles the deadlines that have expired by now.
	Tick(now time.Time) Step
	// CheckCommit validates the sender of an offset commit, and renews its session if the protocol requires that. If the
	// returned check is not nil, each partition must pass it; for example, a KIP-848 member with an older epoch may commit
	// only for partitions that it has owned since then. An error from CheckCommit or the check has a Kafka code, and fails
	// the whole request.
	CheckCommit(now time.Time, by Committer) (PartitionCheck, error)
	// CheckFetch validates the sender of an offset fetch. A client outside the group has a nil memberID. Classic groups
	// accept every fetch.
	CheckFetch(memberID *string, memberEpoch int32) error
	// Summary describes the group as it is now.
	Summary() Summary
	// Expiry returns the rules by which the group's offsets expire.
	Expiry() Expiry
	// Tombstones returns the records that delete the group, but not its offsets. The coordinator calls it only for an
	// empty group, and drops the state machine once the records are appended.
	Tombstones() []coordinator.Record
}

// PartitionCheck returns an error if a partition's offset may not be committed. If id is zero, the topic is identified
// by its name.
type PartitionCheck func(topic string, id kafka.TopicID, partition int32) error

// Committer identifies the sender of an offset commit.
type Committer struct {
	MemberID   string
	InstanceID *string
	// Generation is a classic member's generation or a KIP-848 member's epoch. It is negative if the request has neither.
	Generation int32
	// Transactional is true for TxnOffsetCommit. Version is the OffsetCommit version or, for TxnOffsetCommit, the
	// equivalent one. Both affect whether a commit is accepted, and which error it gets otherwise.
	Transactional bool
	Version       int16
}

// Summary describes a group's type, state and membership, independently of its protocol.
type Summary struct {
	Type         Type
	State        string // as Kafka spells it: "Stable", "PreparingRebalance", "Assigning", ...
	ProtocolType string // "consumer", "connect", ...; empty for a group that only stores offsets
	Members      int
	// Empty is true if the group has no members. Non-members may then change its offsets, and it may be deleted.
	Empty bool
	// Subscribed reports whether a member subscribes to a topic. It may be nil if the group has no members. In a classic
	// group, it matches no topic unless the protocol type is "consumer", and then all topics if the subscriptions are
	// unknown.
	Subscribed func(topic string) bool
}

// Expiry defines when the retention period (offsets.retention.minutes) of a group's offsets starts.
type Expiry struct {
	// Never is true if no offset may expire, for example while a classic group rebalances.
	Never bool
	// Since, if not zero, is when the group became empty. Retention counts from it instead of from the commit time.
	Since time.Time
	// NotBefore, if not zero, is when the group became empty. Retention counts from it or from the commit time, whichever
	// is later.
	NotBefore time.Time
	// Keep reports whether a topic's offsets must not expire, because members subscribe to it. It may be nil.
	Keep func(topic string) bool
}
