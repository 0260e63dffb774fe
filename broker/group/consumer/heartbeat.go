package consumer

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/internal/kafka"
)

// consumerProtocolType is the protocol type of every KIP-848 consumer group.
const consumerProtocolType = "consumer"

// Heartbeat is a ConsumerGroupHeartbeat request.
type Heartbeat struct {
	Waiter  machine.Waiter
	Request *kmsg.ConsumerGroupHeartbeatRequest
	Client  machine.Client
	// NewID is a random UUID that becomes the member id if the request has none, which version 0 allows.
	NewID string
}

// CheckHeartbeat does the validation of a request that does not depend on the group's state. assignors lists the names
// of the broker's enabled assignors.
func CheckHeartbeat(request *kmsg.ConsumerGroupHeartbeatRequest, assignors []string) error {
	sender := membership.Identity{
		Group: request.Group, Member: request.MemberID, Instance: request.InstanceID, Rack: request.RackID,
		Epoch: request.MemberEpoch, BrokerChoosesIDs: request.Version == 0,
	}
	if err := sender.Check(); err != nil {
		return err
	}
	if request.ServerAssignor != nil && !slices.Contains(assignors, *request.ServerAssignor) {
		return fmt.Errorf("ServerAssignor %q is not supported, only %s are: %w",
			*request.ServerAssignor, strings.Join(assignors, ", "), kafka.UnsupportedAssignor)
	}
	if request.MemberEpoch == membership.JoinEpoch {
		return checkJoin(request)
	}
	return nil
}

// checkJoin checks that a joining heartbeat has all required fields.
func checkJoin(request *kmsg.ConsumerGroupHeartbeatRequest) error {
	switch {
	case request.RebalanceTimeoutMillis == -1:
		return membership.Invalid("RebalanceTimeoutMs must be provided in first request")
	case request.Topics == nil || len(request.Topics) > 0:
		return membership.Invalid("TopicPartitions must be empty when (re-)joining")
	case request.SubscribedTopicNames == nil && request.SubscribedTopicRegex == nil:
		return membership.Invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining")
	}
	return nil
}

// Heartbeat lets a member join, leave, change its subscription or report its partitions, and responds with its
// assignment. The request must have passed CheckHeartbeat. After an error the group is unchanged.
func (g *Group) Heartbeat(now time.Time, h Heartbeat) (machine.Step, error) {
	c := g.begin(now)
	if h.Request.MemberEpoch == membership.LeaveEpoch || h.Request.MemberEpoch == membership.StaticLeaveEpoch {
		if err := c.leave(h); err != nil {
			return c.Rejected(err)
		}
		return c.Step(), nil
	}
	if err := c.hasRoomFor(h.Request.MemberID); err != nil {
		return c.Rejected(err)
	}
	before, err := c.identify(h)
	if err != nil {
		return c.Rejected(err)
	}
	after := before.with(func(next *member) { next.subscribe(h) })
	if err := c.update(before, after, h.Client.Sight); err != nil {
		return c.Rejected(err)
	}
	after = c.reconcile(after, ownedOf(h.Request.Topics), subscriptionDiffers(before, after))
	c.Then(func() { c.expectWithin(after.id, c.intervals().Session) })
	c.Reply(h.Waiter, g.heartbeatResponse(h.Request, before, after))
	return c.Step(), nil
}

func (g *Group) hasRoomFor(memberID string) error {
	return membership.CheckRoom(g.id, g.members, memberID, g.settings.MaxSize)
}

// identify returns the sender's state before this heartbeat, or a new member if it joins.
func (c *change) identify(h Heartbeat) (*member, error) {
	request, joins := h.Request, h.Request.MemberEpoch == membership.JoinEpoch
	id := request.MemberID
	if id == "" {
		id = h.NewID
	}
	if request.InstanceID != nil {
		if joins {
			return c.joinStatic(id, *request.InstanceID, false)
		}
		m, err := c.staticOwner(id, *request.InstanceID)
		if err != nil {
			return nil, err
		}
		return m, checkEpoch(m, request)
	}
	m, err := c.member(id)
	switch {
	case err == nil:
		return m, checkEpoch(m, request)
	case joins:
		return newMember(id), nil
	}
	return nil, err
}

// joinStatic returns the member that joins with an instance id. A new member id replaces the instance's previous member
// and inherits its assignment. The previous member must have left with StaticLeaveEpoch, unless either member uses the
// classic protocol.
func (c *change) joinStatic(id, instanceID string, classic bool) (*member, error) {
	before := c.staticMember(instanceID)
	switch {
	case before == nil:
		return newMember(id), nil
	case before.id == id: // the same member rejoins after losing its assignment
		return before, nil
	}
	if err := c.static.CheckReleased(instanceID, before.epoch); err != nil && !classic && !before.classic() {
		return nil, err
	}
	after := before.with(func(next *member) { next.id, next.epoch, next.previousEpoch = id, 0, 0 })
	target := c.target[before.id]
	c.removeMember(before)
	c.setSubscription(after)
	c.setTarget(id, target)
	c.setCurrent(after)
	return after, nil
}

// staticOwner returns the member with an instance id, after checking its member id.
func (g *Group) staticOwner(id, instanceID string) (*member, error) {
	if err := g.static.CheckOwner(g.id, id, instanceID); err != nil {
		return nil, err
	}
	return g.members[id], nil
}

func checkEpoch(m *member, request *kmsg.ConsumerGroupHeartbeatRequest) error {
	return membership.CheckEpoch(m.id, request.MemberEpoch, m.epoch, m.previousEpoch, func() bool {
		return request.Topics != nil && ownedOf(request.Topics).within(m.assigned)
	})
}

// subscribe updates the member from a heartbeat. Omitted fields keep their values.
func (m *member) subscribe(h Heartbeat) {
	request, s := h.Request, &m.subscription
	s.InstanceID = otherwise(request.InstanceID, s.InstanceID)
	s.RackID = otherwise(request.RackID, s.RackID)
	s.ServerAssignor = otherwise(request.ServerAssignor, s.ServerAssignor)
	s.Regex = otherwise(request.SubscribedTopicRegex, s.Regex)
	if request.RebalanceTimeoutMillis != -1 {
		s.RebalanceTimeoutMs = request.RebalanceTimeoutMillis
	}
	if request.SubscribedTopicNames != nil {
		s.Topics = nameSet(request.SubscribedTopicNames)
	}
	s.ClientID, s.ClientHost, s.Classic = h.Client.ID, h.Client.Host, nil
}

func otherwise(text, unchanged *string) *string {
	if text == nil {
		return unchanged
	}
	return text
}

func nameSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func subscriptionDiffers(before, after *member) bool {
	return before.regex() != after.regex() || !slices.Equal(before.subscription.Topics, after.subscription.Topics)
}

// update records a member's changed subscription, and updates the group's regular expressions, epoch and target
// assignment accordingly.
func (c *change) update(before, after *member, sight machine.Sight) error {
	topics := c.topics()
	if _, known := c.members[after.id]; !known || !after.subscribesAs(before) {
		c.setSubscription(after)
	}
	if err := c.resolve(after.regex(), topics, sight); err != nil {
		return err
	}
	c.forgetExpressions()
	bump := c.refresh(topics, sight)
	if bump || c.epoch == 0 || subscriptionDiffers(before, after) {
		c.setEpoch(max(c.epoch+1, membership.FirstEpoch), c.hash(topics))
	} else if topics != c.hashed {
		if hash := c.hash(topics); hash != c.metadataHash {
			c.setEpoch(c.epoch+1, hash)
		}
	}
	c.Then(func() { c.Group.hashed = topics })
	c.assign()
	return nil
}

// hash returns HashTopics for the group's subscribed topics.
func (g *Group) hash(topics Topics) int64 { return HashTopics(topics, g.topicNames()) }

// HashTopics returns a hash of the names, ids and partition counts of the named topics. It skips topics that do not
// exist.
func HashTopics(topics Topics, names []string) int64 {
	h := fnv.New64a()
	for _, name := range names {
		if topic, ok := topics.Named(name); ok {
			fmt.Fprintf(h, "%s %s %d\n", topic.Name, topic.ID, topic.Partitions)
		}
	}
	return int64(h.Sum64())
}

// heartbeatResponse builds the heartbeat response. It includes the assignment if that has changed, if the member joins,
// or if the request repeats the member's rebalance timeout, subscription and owned partitions.
func (g *Group) heartbeatResponse(request *kmsg.ConsumerGroupHeartbeatRequest, before, after *member) kmsg.Response {
	response := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	response.MemberID, response.MemberEpoch = &after.id, after.epoch
	response.HeartbeatIntervalMillis = int32(g.intervals().Heartbeat.Milliseconds())
	full := request.RebalanceTimeoutMillis != -1 && request.Topics != nil &&
		(request.SubscribedTopicNames != nil || request.SubscribedTopicRegex != nil)
	if !full && request.MemberEpoch != membership.JoinEpoch && after.assigned.equal(before.assigned) {
		return response
	}
	response.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	for _, one := range after.assigned.list() {
		response.Assignment.Topics = append(response.Assignment.Topics,
			kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: one.TopicID, Partitions: one.Partitions})
	}
	return response
}
