package streams

import (
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/membership"
)

// NextDeadline implements machine.Group. The time may be earlier than necessary, in which case Tick finds nothing
// overdue.
func (g *Group) NextDeadline() (time.Time, bool) {
	if len(g.members) == 0 {
		return time.Time{}, false
	}
	next := g.timers.Next()
	if g.awaitsTarget() {
		at, _ := g.nextAssignment()
		next = membership.Earlier(next, at)
	}
	return next, !next.IsZero()
}

// Tick removes the members that have missed a deadline, and computes a target assignment that was delayed.
func (g *Group) Tick(now time.Time) machine.Step {
	c := g.begin(now)
	if overdue := membership.Overdue(&g.timers, g.members, now); len(overdue) > 0 {
		c.fence(overdue...)
	}
	if len(g.members) > 0 {
		l := g.layout()
		c.refresh(l, false)
		c.assign(l)
	}
	c.Then(g.timers.Rearm)
	return c.Step()
}

func (g *Group) expectHeartbeat(m *member, now time.Time) {
	g.timers.Set(m.id, membership.Session, now.Add(g.settings().Session))
}

// expectRevocation restarts a member's revocation timer with its rebalance timeout, or clears the timer if the member
// has no tasks to revoke.
func (g *Group) expectRevocation(m *member, now time.Time) {
	g.timers.Clear(m.id, membership.Revocation)
	if len(m.revoking) > 0 {
		g.timers.Set(m.id, membership.Revocation, now.Add(time.Duration(m.metadata.RebalanceTimeoutMs)*time.Millisecond))
	}
}
