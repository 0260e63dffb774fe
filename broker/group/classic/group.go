package classic

import (
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// Settings holds the broker's settings for classic groups.
type Settings struct {
	MinSessionTimeout time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout time.Duration // group.max.session.timeout.ms
	// group.initial.rebalance.delay.ms: how long the first rebalance waits for more members.
	InitialRebalanceDelay time.Duration
	MaxSize               int // group.max.size, in members
}

// State is a group state, with Kafka's name.
type State string

// The states of a group.
const (
	Empty               State = "Empty"               // no members, but possibly pending member ids (KIP-394)
	PreparingRebalance  State = "PreparingRebalance"  // waits until all members have rejoined
	CompletingRebalance State = "CompletingRebalance" // waits for the leader's assignment
	Stable              State = "Stable"              // the assignments are available to all members
	Dead                State = "Dead"                // there is no such group; no Group is ever in this state
)

// consumerProtocol is the protocol type of consumers, the only one whose metadata a coordinator can read.
const consumerProtocol = "consumer"

// newMemberTimeout limits a new member's wait in its first JoinGroup. It cannot send heartbeats yet, so a dead one
// would otherwise stay forever. A live one retries.
const newMemberTimeout = 5 * time.Minute

// unknownTime is the state timestamp of a group loaded from a record version that lacks this field.
const unknownTime = -1

// Group is the state machine of one classic group.
type Group struct {
	id       string
	settings Settings

	state      State
	stateSince int64 // time of the last state change in Unix milliseconds, or unknownTime
	generation int32
	leader     string // member id; empty if there is none

	protocolType string     // set by the member that joins the empty group
	protocol     *string    // the protocol chosen for this generation; nil if the generation began without members
	topics       topicSet   // what the members of the generation subscribe to; nil if that is not known
	support      votes      // the number of members that support each protocol
	members      []*member  // in join order, which keeps the state machine deterministic
	byID         memberByID // all members, by member id
	static       memberByID // static members, by instance id

	pending map[string]time.Time // member ids that were issued but have not joined, with their deadlines

	// The state of the initial rebalance delay. initial is true while the first rebalance of an empty group waits for more
	// members; only its timer ends that wait. prolong is true if a member has joined during the current delay. extension
	// is the time left for further delays.
	initial      bool
	prolong      bool
	delay        time.Duration
	extension    time.Duration
	joinDeadline time.Time // when PreparingRebalance ends; zero in other states
	syncDeadline time.Time // when all members must have sent SyncGroup; zero once they have, or a new rebalance starts
	writing      bool      // the assignment of this generation is being written

	next time.Time // lower bound of all deadlines; zero means that there are none
}

type (
	votes      = map[string]int
	memberByID = map[string]*member
	topicSet   = map[string]struct{}
)

var _ machine.Group = (*Group)(nil)

// New returns an empty group that has no record yet.
func New(id string, settings Settings, now time.Time) *Group {
	return &Group{
		id: id, settings: settings, state: Empty, stateSince: now.UnixMilli(),
		support: votes{}, byID: memberByID{}, static: memberByID{}, pending: map[string]time.Time{},
	}
}

// State returns the group's state.
func (g *Group) State() State { return g.state }

// Generation returns the group's current generation id.
func (g *Group) Generation() int32 { return g.generation }

// enter changes the state, and records the time.
func (g *Group) enter(state State, now time.Time) {
	g.state, g.stateSince = state, now.UnixMilli()
}

// member looks up the sender of a request. It returns UNKNOWN_MEMBER_ID if there is no such member, and
// FENCED_INSTANCE_ID if the instance id now belongs to another member id.
func (g *Group) member(memberID string, instanceID *string) (*member, error) {
	if instanceID != nil {
		static, found := g.static[*instanceID]
		if !found {
			return nil, kafka.UnknownMemberID
		}
		if static.id != memberID {
			return nil, kafka.FencedInstanceID
		}
	}
	if m, found := g.byID[memberID]; found {
		return m, nil
	}
	return nil, kafka.UnknownMemberID
}

// add adds a member. The first member becomes the leader.
func (g *Group) add(m *member) {
	if len(g.members) == 0 {
		g.leader = m.id
	}
	g.members = append(g.members, m)
	g.byID[m.id] = m
	if m.instanceID != nil {
		g.static[*m.instanceID] = m
	}
	g.count(m, 1)
	delete(g.pending, m.id)
}

// remove removes a member. Its pending requests fail with UNKNOWN_MEMBER_ID, so that a live client rejoins.
func (g *Group) remove(m *member, step *machine.Step) {
	g.respondToJoin(m, joinError(kafka.UnknownMemberID, ""), step)
	g.respondToSync(m, syncError(kafka.UnknownMemberID), step)
	g.count(m, -1)
	g.members = slices.DeleteFunc(g.members, func(other *member) bool { return other == m })
	delete(g.byID, m.id)
	if m.instanceID != nil {
		delete(g.static, *m.instanceID)
	}
	if g.leader != m.id {
		return
	}
	g.leader = ""
	if len(g.members) > 0 {
		g.leader = g.members[0].id
	}
}

// count adjusts g.support for each of m's protocols. by is 1 to add the member, and -1 to remove it.
func (g *Group) count(m *member, by int) {
	for _, p := range m.protocols {
		if g.support[p.name] += by; g.support[p.name] == 0 {
			delete(g.support, p.name)
		}
	}
}

// allJoined reports whether all members have rejoined, and no member id is pending.
func (g *Group) allJoined() bool {
	return len(g.pending) == 0 && g.joining() == len(g.members)
}

// joining returns the number of members with a pending JoinGroup request.
func (g *Group) joining() int {
	count := 0
	for _, m := range g.members {
		if m.join != 0 {
			count++
		}
	}
	return count
}

// rebalanceTimeout returns the longest rebalance timeout among the members.
func (g *Group) rebalanceTimeout() time.Duration {
	var longest time.Duration
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}
