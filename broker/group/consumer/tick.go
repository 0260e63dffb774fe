package consumer

import (
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
)

// NextDeadline returns when Tick should next be called, or false if there is no deadline. The time may be too early,
// because heartbeats do not postpone it; Tick then only recomputes it.
func (g *Group) NextDeadline() (time.Time, bool) {
	next := g.timers.Next()
	if len(g.members) > 0 && g.epoch > g.targetEpoch {
		next = membership.Earlier(next, g.nextAssignment())
	}
	return next, !next.IsZero()
}

// Tick removes the members that have missed a deadline, and computes a target assignment that the assignment interval
// had delayed.
func (g *Group) Tick(now time.Time) machine.Step {
	c := g.begin(now)
	if overdue := membership.Overdue(&g.timers, g.members, now); len(overdue) > 0 {
		c.fence(overdue...)
	}
	if len(g.members) > 0 && c.Successor == nil {
		c.assign()
	}
	c.Then(g.timers.Rearm)
	return c.Step()
}

// expectWithin restarts a member's session timer with the given timeout.
func (c *change) expectWithin(memberID string, timeout time.Duration) {
	c.timers.Set(memberID, membership.Session, c.Now.Add(timeout))
}

// expectRevocation resets a member's revocation timer: a member with partitions to revoke must do so within its
// rebalance timeout. Classic members use the join and sync timers instead.
func (c *change) expectRevocation(m *member) {
	c.timers.Clear(m.id, membership.Revocation)
	if m.state == unrevoked && m.epoch != membership.StaticLeaveEpoch && !m.classic() {
		c.timers.Set(m.id, membership.Revocation, c.Now.Add(m.rebalanceTimeout()))
	}
}

func (m *member) rebalanceTimeout() time.Duration {
	return milliseconds(m.subscription.RebalanceTimeoutMs)
}
