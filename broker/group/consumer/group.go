package consumer

import (
	"iter"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// Settings holds the broker's settings for consumer groups.
type Settings struct {
	MaxSize   int       // group.consumer.max.size, in members
	Assignors []string  // group.consumer.assignors; the first is the default
	Migration Migration // group.consumer.migration.policy
	// Classic holds the settings for classic members, and for the group after a downgrade.
	Classic classic.Settings
}

// Intervals are dynamic group settings. They default to the broker's group.consumer.*.
type Intervals struct {
	Session    time.Duration // consumer.session.timeout.ms: how long a member may be silent
	Heartbeat  time.Duration // consumer.heartbeat.interval.ms: sent to members
	Assignment time.Duration // consumer.assignment.interval.ms: minimum time between target assignments
}

// Cluster provides the current topics and settings. A group calls it at each event.
type Cluster struct {
	Topics    func() Topics
	Intervals func(group string) Intervals
}

// Topics is a snapshot of the topic metadata. Values are compared with ==, and equal values must have the same content.
type Topics interface {
	Named(name string) (Topic, bool)
	WithID(id kafka.TopicID) (Topic, bool)
	Names() iter.Seq[string]
}

// Topic holds the metadata of a topic that groups need.
type Topic struct {
	ID         kafka.TopicID
	Name       string
	Partitions int32
}

// Group is the state machine of one consumer group. Its member values are immutable: a change replaces them with
// modified copies.
type Group struct {
	id       string
	settings Settings
	cluster  Cluster

	// These fields are persisted in the group's records.
	epoch        int32 // grows with each change that requires a new target assignment
	metadataHash int64 // hash of the subscribed topics' metadata in this epoch
	members      map[string]*member
	targetEpoch  int32 // the epoch for which the target was computed
	// targetAt is when the target was computed or the group became empty, in Unix milliseconds. It is 0 for a target taken
	// over from a classic group.
	targetAt    int64
	target      map[string]assignor.Assignment
	expressions map[string]*expression

	// These fields are indexes derived from the members.
	static membership.Static
	owners map[kafka.TopicIDPartition]string
	names  map[string]int // the number of members that subscribe to each topic by name
	regexs map[string]int // the number of members that subscribe to each regular expression

	// These fields exist only in memory, and are reset when the group is loaded.
	timers     membership.Timers
	hashed     Topics // the topic metadata that metadataHash was last checked against
	resolved   Topics // the topic metadata that expressions were last matched against
	resolvedAt time.Time
}

var _ machine.Group = (*Group)(nil)

// New returns a group without members or records.
func New(id string, settings Settings, cluster Cluster) *Group {
	return &Group{
		id: id, settings: settings, cluster: cluster,
		members: map[string]*member{}, target: map[string]assignor.Assignment{}, expressions: map[string]*expression{},
		static: map[string]string{}, owners: map[kafka.TopicIDPartition]string{}, names: map[string]int{},
		regexs: map[string]int{},
	}
}

func (g *Group) topics() Topics { return g.cluster.Topics() }

func (g *Group) intervals() Intervals { return g.cluster.Intervals(g.id) }

// Summary describes the group as it is now.
func (g *Group) Summary() machine.Summary {
	return machine.Summary{
		Type: machine.Consumer, State: g.state(), ProtocolType: consumerProtocolType,
		Members: len(g.members), Empty: len(g.members) == 0, Subscribed: g.subscribed(),
	}
}

// state returns Kafka's name for the group's state.
func (g *Group) state() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.epoch > g.targetEpoch:
		return "Assigning"
	}
	for _, m := range g.members {
		if !m.reconciledTo(g.targetEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// subscribed returns a function that reports whether any member subscribes to a topic, or nil for an empty group.
func (g *Group) subscribed() func(topic string) bool {
	if len(g.members) == 0 {
		return nil
	}
	return func(topic string) bool {
		if g.names[topic] > 0 {
			return true
		}
		for regex := range g.regexs {
			if e, ok := g.expressions[regex]; ok && e.matches(topic) {
				return true
			}
		}
		return false
	}
}

// Expiry returns the rules by which the group's offsets expire. Offsets of subscribed topics are kept. For other
// topics, retention counts from the commit, as in Kafka. In an empty group, it starts no earlier than when the last
// member left.
func (g *Group) Expiry() machine.Expiry {
	if len(g.members) == 0 {
		return machine.Expiry{NotBefore: time.UnixMilli(g.targetAt)}
	}
	return machine.Expiry{Keep: g.subscribed()}
}

// CheckCommit validates the sender of an offset commit. It accepts a non-member if the group is empty, and a
// transactional commit that names no member. A member may commit in its current epoch, though only for unowned
// partitions while it awaits its first assignment. With an older epoch, it may commit for the partitions that it has
// owned since that epoch (KIP-1251).
func (g *Group) CheckCommit(_ time.Time, by machine.Committer) (machine.PartitionCheck, error) {
	if membership.CommitsFromOutside(by, len(g.members)) {
		return nil, nil
	}
	m, err := g.member(by.MemberID)
	switch {
	case err != nil:
		return nil, err
	case !m.classic() && !by.Transactional && by.Version < membership.CommitEpochVersion:
		return nil, kafka.UnsupportedVersion
	case by.Generation == m.epoch && g.awaitsFirstAssignment(m):
		return g.unowned(), nil
	case by.Generation == m.epoch:
		return nil, nil
	case by.Generation > m.epoch || by.Generation < 0:
		return nil, m.stale()
	}
	return g.sinceEpoch(m, by.Generation), nil
}

// awaitsFirstAssignment reports whether a member has just joined, owns no partitions, and is still behind the group
// epoch. Its epoch cannot fence stale commits then: a removed member that rejoins before the next assignment gets its
// former epoch again. Classic members are excluded, because they rejoin under a new id.
func (g *Group) awaitsFirstAssignment(m *member) bool {
	return !m.classic() && m.previousEpoch == membership.JoinEpoch && m.epoch < g.epoch &&
		len(m.assigned) == 0 && len(m.revoking) == 0
}

// unowned returns a check that accepts commits only for partitions that no member owns.
func (g *Group) unowned() machine.PartitionCheck {
	topics := g.topics()
	return func(topic string, _ kafka.TopicID, partition int32) error {
		named, _ := topics.Named(topic)
		if _, taken := g.owners[kafka.TopicIDPartition{ID: named.ID, Partition: partition}]; taken {
			return kafka.StaleMemberEpoch
		}
		return nil
	}
}

// stale returns the error for a request with the wrong member epoch: ILLEGAL_GENERATION for a classic member, and
// otherwise STALE_MEMBER_EPOCH.
func (m *member) stale() error {
	if m.classic() {
		return kafka.IllegalGeneration
	}
	return kafka.StaleMemberEpoch
}

// sinceEpoch returns a check that accepts commits only for partitions that m has owned since the given epoch.
func (g *Group) sinceEpoch(m *member, epoch int32) machine.PartitionCheck {
	topics := g.topics()
	return func(topic string, id kafka.TopicID, partition int32) error {
		if id.IsZero() {
			named, ok := topics.Named(topic)
			if !ok {
				return m.stale()
			}
			id = named.ID
		}
		since, ok := m.assigned[id][partition]
		if !ok {
			since, ok = m.revoking[id][partition]
		}
		if !ok || epoch < since {
			return m.stale()
		}
		return nil
	}
}

// CheckFetch allows an offset fetch by a member in its current epoch, and by a client that sends neither a member id
// nor an epoch.
func (g *Group) CheckFetch(memberID *string, memberEpoch int32) error {
	if memberID == nil && memberEpoch < 0 {
		return nil
	}
	var id string
	if memberID != nil {
		id = *memberID
	}
	m, err := g.member(id)
	switch {
	case err != nil:
		return err
	case m.epoch == memberEpoch:
		return nil
	}
	return m.stale()
}

// Tombstones returns the tombstones that delete all records of the group and its members.
func (g *Group) Tombstones() []coordinator.Record {
	c := &change{}
	memberIDs := sortedKeys(g.members)
	for _, kind := range []records.Kind{records.ConsumerCurrentMember, records.ConsumerTargetMember} {
		for _, id := range memberIDs {
			c.Write(g.memberKey(kind, id), nil)
		}
	}
	c.Write(g.key(records.ConsumerTarget), nil)
	for _, id := range memberIDs {
		c.Write(g.memberKey(records.ConsumerMember, id), nil)
	}
	for _, regex := range sortedKeys(g.expressions) {
		c.Write(g.regexKey(regex), nil)
	}
	c.Write(g.key(records.ConsumerMetadata), nil)
	return c.Records
}
