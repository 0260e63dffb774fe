package share

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// Settings limit the share groups of a broker.
type Settings struct {
	MaxSize int // group.share.max.size
}

// Group is one share group. Its target assignment is recomputed whenever the group epoch changes, so the assignment
// epoch always equals the group epoch.
type Group struct {
	id       string
	settings Settings
	cluster  consumer.Cluster

	metadata records.ShareMetadataValue
	members  map[string]member
	states   map[kafka.TopicIDPartition]sharestate.State

	timers membership.Timers
	hashed consumer.Topics // the snapshot of the topics for which assign last computed the metadata hash
	// initialized is the last group epoch in which every subscribed partition had a state, or -1 after a state was
	// deleted. Uninitialized skips its check in that epoch.
	initialized int32
}

type member struct {
	id           string
	subscription records.ShareMemberValue
	target       assignor.Assignment
	current      records.ShareCurrentMemberValue // the epoch and assignment last sent to the member
}

// New returns a group without members or state.
func New(id string, settings Settings, cluster consumer.Cluster) *Group {
	return &Group{
		id: id, settings: settings, cluster: cluster, metadata: records.ShareMetadataValue{Epoch: membership.FirstEpoch - 1},
		members: map[string]member{}, states: map[kafka.TopicIDPartition]sharestate.State{},
	}
}

func (g *Group) key(kind records.Kind, memberID string) records.Key {
	return records.Key{Kind: kind, Group: g.id, Member: memberID}
}

// Record returns the group's ShareMetadata record, which is enough to store a group without members.
func (g *Group) Record() coordinator.Record {
	return coordinator.Record{Key: g.key(records.ShareMetadata, "").Encode(), Value: g.metadata.Append(nil)}
}

// Tombstones implements machine.Group. It omits the share partition states, which the caller must delete first.
func (g *Group) Tombstones() []coordinator.Record {
	return []coordinator.Record{{Key: g.key(records.ShareTarget, "").Encode()}, {Key: g.Record().Key}}
}

// Replay applies a stored record.
func (g *Group) Replay(key records.Key, value []byte) (err error) {
	m := g.members[key.Member]
	m.id = key.Member
	switch key.Kind {
	case records.ShareMetadata:
		err = g.metadata.Parse(value)
	case records.ShareState:
		g.states[kafka.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}], err = sharestate.Parse(value)
	case records.ShareMember:
		err = m.subscription.Parse(value)
	case records.ShareCurrentMember:
		err = m.current.Parse(value)
	case records.ShareTargetMember:
		var target records.ConsumerTargetMemberValue
		err = target.Parse(value)
		m.target = assignmentOf(target.Assigned)
	}
	if err != nil {
		return fmt.Errorf("read the records of share group %q: %w", g.id, err)
	}
	if m.id != "" {
		g.members[m.id] = m
	}
	return nil
}

// Loaded ends the replay, and starts a new session for each member.
func (g *Group) Loaded(now time.Time) {
	for id := range g.members {
		g.timers.Set(id, membership.Session, now.Add(g.cluster.Intervals(g.id).Session))
	}
}

// Summary implements machine.Group.
func (g *Group) Summary() machine.Summary {
	summary := machine.Summary{Type: machine.Share, State: "Empty", ProtocolType: string(machine.Share), Empty: true}
	if len(g.members) > 0 {
		summary.State, summary.Members, summary.Empty, summary.Subscribed = "Stable", len(g.members), false, g.subscribes
	}
	return summary
}

func (g *Group) subscribes(topic string) bool {
	for _, m := range g.members {
		if _, found := slices.BinarySearch(m.subscription.Topics, topic); found {
			return true
		}
	}
	return false
}

// Expiry implements machine.Group. Share groups never expire.
func (g *Group) Expiry() machine.Expiry { return machine.Expiry{Never: true} }

// CheckCommit implements machine.Group. A share group has no committed offsets.
func (g *Group) CheckCommit(time.Time, machine.Committer) (machine.PartitionCheck, error) {
	return nil, kafka.GroupIDNotFound
}

// CheckFetch implements machine.Group. It allows every OffsetFetch, although a share group has no committed offsets,
// because lag monitors query every listed group.
func (g *Group) CheckFetch(*string, int32) error { return nil }

// Describe returns the group for ShareGroupDescribe, without the partitions of deleted topics.
func (g *Group) Describe() kmsg.ShareGroupDescribeResponseGroup {
	described, topics := kmsg.NewShareGroupDescribeResponseGroup(), g.cluster.Topics()
	described.GroupID, described.GroupState, described.Assignor = g.id, g.Summary().State, assignor.SimpleName
	described.GroupEpoch, described.AssignmentEpoch = g.metadata.Epoch, g.metadata.Epoch
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		one := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: id, MemberEpoch: m.current.Epoch, RackID: m.subscription.RackID, ClientID: m.subscription.ClientID,
			ClientHost: m.subscription.ClientHost, SubscribedTopicNames: slices.Clone(m.subscription.Topics),
		}
		for _, assigned := range m.current.Assigned {
			if topic, exists := topics.WithID(assigned.TopicID); exists {
				one.Assignment.TopicPartitions = append(one.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
						TopicID: topic.ID, Topic: topic.Name, Partitions: assigned.Partitions,
					})
			}
		}
		described.Members = append(described.Members, one)
	}
	return described
}
