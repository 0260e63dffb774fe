package consumer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/membership"
)

// leave removes a member. A static member that leaves temporarily stays until its session expires.
func (c *change) leave(h Heartbeat) error {
	request := h.Request
	m, err := c.leaving(request)
	if err != nil {
		return err
	}
	response := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	response.MemberID, response.MemberEpoch = &m.id, request.MemberEpoch
	if request.MemberEpoch == membership.StaticLeaveEpoch {
		// The member keeps its partitions, except those pending revocation.
		c.setCurrent(m.with(func(next *member) { next.epoch, next.revoking = membership.StaticLeaveEpoch, nil }))
		c.Then(func() { c.expectRevocation(c.members[m.id]) })
	} else {
		c.fence(m)
	}
	c.Reply(h.Waiter, response)
	return nil
}

func (c *change) leaving(request *kmsg.ConsumerGroupHeartbeatRequest) (*member, error) {
	if request.InstanceID == nil {
		return c.member(request.MemberID)
	}
	return c.staticOwner(request.MemberID, *request.InstanceID)
}

// fence removes members and begins a new group epoch. If only classic members remain and the settings allow it, the
// group is downgraded to a classic group instead.
func (c *change) fence(members ...*member) {
	for _, m := range members {
		c.removeMember(m)
	}
	if c.downgrade() {
		return
	}
	c.forgetExpressions()
	c.setEpoch(c.epoch+1, c.hash(c.topics()))
	// There is no target to compute, but the target's timestamp records when the group became empty.
	if len(c.members) == 0 {
		c.setTargetEpoch(c.Now.UnixMilli())
	}
}
