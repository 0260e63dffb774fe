package streams

import (
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/sticky"
	"github.com/firnlog/firn/broker/group/streams/topology"
	"github.com/firnlog/firn/internal/kafka"
)

// Settings are the effective settings of a group: its streams.* configs, which default to the broker's group.streams.*
// configs.
type Settings struct {
	consumer.Intervals
	InitialDelay          time.Duration // how long an empty group waits for more members before it assigns tasks
	Standbys              int
	MaxSize               int
	TaskOffsetInterval    time.Duration // how often members should report task offsets; sent in heartbeat responses
	AcceptableRecoveryLag int64         // sent to members in heartbeat responses
	// The keys in streams.rack.aware.assignment.tags; a member that lacks one of these client tags gets a warning status
	// in heartbeat version 1 and later.
	RequiredTags []string
}

// Cluster provides the current topics and settings. A group calls it at each event.
type Cluster struct {
	Topics   func() consumer.Topics
	Settings func(group string) Settings
}

// Group is one streams group.
type Group struct {
	id      string
	cluster Cluster

	// Stored in records.
	metadata records.StreamsMetadataValue
	topology *topology.Topology
	members  map[string]*member
	// The epoch and timestamp of the target assignment; in an empty group, the timestamp is when the last member left.
	assignment records.ConsumerTargetValue
	target     map[string]tasks

	// Derived from the records.
	static membership.Static
	// For each task, the number of members on which it is active, including those that are revoking it.
	running map[sticky.Task]int
	// For each task and process, the number of replicas in any role that are assigned or being revoked.
	inProcess map[taskInProcess]int
	laidOut   *layout // caches the result of layout
	routes    *routes // caches the result of currentRoutes

	// Lost when the coordinator changes.
	timers membership.Timers
	// The end of the initial rebalance delay; zero once a target assignment has been computed, and after a load.
	delayedUntil time.Time
	progress     map[string]progress
}

var _ machine.Group = (*Group)(nil)

// New returns a group without members or records.
func New(id string, cluster Cluster) *Group {
	const unassigned = membership.FirstEpoch - 1
	return &Group{
		id: id, cluster: cluster,
		metadata:   records.StreamsMetadataValue{Epoch: unassigned, ValidatedTopologyEpoch: notValidated},
		assignment: records.ConsumerTargetValue{Epoch: unassigned},
		members:    map[string]*member{}, target: map[string]tasks{}, static: membership.Static{},
		running: map[sticky.Task]int{}, inProcess: map[taskInProcess]int{}, progress: map[string]progress{},
	}
}

func (g *Group) settings() Settings { return g.cluster.Settings(g.id) }

func (g *Group) memberIDs() []string { return slices.Sorted(maps.Keys(g.members)) }

// Summary implements machine.Group.
func (g *Group) Summary() machine.Summary {
	summary := machine.Summary{
		Type: machine.Streams, State: g.state(), ProtocolType: string(machine.Streams),
		Members: len(g.members), Empty: len(g.members) == 0,
	}
	if !summary.Empty {
		summary.Subscribed = g.topology.Reads
	}
	return summary
}

// NotReady is the state of a group whose topology needs topics that are missing or wrongly partitioned.
const NotReady = "NotReady"

func (g *Group) state() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.metadata.ValidatedTopologyEpoch == notValidated:
		return NotReady
	case g.awaitsTarget():
		return "Assigning"
	}
	for _, m := range g.members {
		if !m.reconciledTo(g.assignment.Epoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// Expiry implements machine.Group, with the rules of consumer groups.
func (g *Group) Expiry() machine.Expiry {
	if len(g.members) == 0 {
		return machine.Expiry{NotBefore: time.UnixMilli(g.assignment.TimestampMs)}
	}
	return machine.Expiry{Keep: g.topology.Reads}
}

// CheckCommit implements machine.Group. A commit with an outdated member epoch is allowed for the tasks that have been
// active on the member since that epoch (KAFKA-19779). In its first epoch, a member may not commit for tasks that are
// active on other members: a removed member that rejoins before the next assignment gets its former epoch again, so the
// epoch alone would not fence its old commits.
func (g *Group) CheckCommit(_ time.Time, by machine.Committer) (machine.PartitionCheck, error) {
	if membership.CommitsFromOutside(by, len(g.members)) {
		return nil, nil
	}
	m, err := membership.Find(g.id, g.members, by.MemberID)
	switch {
	case err != nil:
		return nil, err
	case !by.Transactional && by.Version < membership.CommitEpochVersion:
		return nil, kafka.UnsupportedVersion
	case by.Generation > m.epoch || by.Generation < 0:
		return nil, kafka.StaleMemberEpoch
	case by.Generation == m.epoch && m.previousEpoch != membership.JoinEpoch:
		return nil, nil
	}
	return func(topic string, _ kafka.TopicID, partition int32) error {
		hadTask := func(subtopology string) bool {
			r := replica{taskOf(subtopology, partition), active}
			since, ok := m.assigned[r]
			if !ok {
				since, ok = m.revoking[r]
			}
			return ok && since <= by.Generation
		}
		isActive := func(subtopology string) bool { return g.running[taskOf(subtopology, partition)] > 0 }
		if g.topology.AnyReader(topic, hadTask) || by.Generation == m.epoch && !g.topology.AnyReader(topic, isActive) {
			return nil
		}
		return kafka.StaleMemberEpoch
	}, nil
}

// CheckFetch implements machine.Group.
func (g *Group) CheckFetch(memberID *string, memberEpoch int32) error {
	if memberID == nil && memberEpoch < 0 {
		return nil
	}
	m, err := membership.Find(g.id, g.members, orEmpty(memberID))
	if err == nil && m.epoch != memberEpoch {
		return kafka.StaleMemberEpoch
	}
	return err
}

// Tombstones implements machine.Group.
func (g *Group) Tombstones() []coordinator.Record {
	c := &change{Group: g}
	for _, kind := range []records.Kind{records.StreamsTarget, records.StreamsTopology, records.StreamsMetadata} {
		c.write(kind, "", nil)
	}
	return c.Records
}
