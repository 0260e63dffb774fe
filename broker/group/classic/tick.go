package classic

import (
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group/machine"
)

// NextDeadline returns when Tick should next be called, or false if there is no deadline. The time may be too early,
// because heartbeats do not postpone it; Tick then only recomputes it.
func (g *Group) NextDeadline() (time.Time, bool) { return g.next, !g.next.IsZero() }

// arm makes sure that NextDeadline is no later than deadline.
func (g *Group) arm(deadline time.Time) {
	if g.next.IsZero() || deadline.Before(g.next) {
		g.next = deadline
	}
}

// expect sets a member's session deadline.
func (g *Group) expect(m *member, deadline time.Time) {
	m.session = deadline
	g.arm(deadline)
}

// Tick expires sessions, pending member ids, and the join and sync phases of a rebalance.
func (g *Group) Tick(now time.Time) machine.Step {
	var step machine.Step
	if g.next.IsZero() || now.Before(g.next) {
		return step
	}
	for _, m := range slices.Clone(g.members) {
		if due(m.session, now) && g.byID[m.id] == m {
			g.expireSession(now, m, &step)
		}
	}
	g.expirePending(now, &step)
	if due(g.joinDeadline, now) {
		g.expireJoin(now, &step)
	}
	if due(g.syncDeadline, now) {
		g.expireSync(now, &step)
	}
	g.rearm()
	return step
}

func due(deadline, now time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }

// expireSession removes a member whose session has expired. A member with a pending request stays, unless it is new;
// see newMemberTimeout.
func (g *Group) expireSession(now time.Time, m *member, step *machine.Step) {
	if !m.isNew && (m.join != 0 || m.sync != 0) {
		m.session = time.Time{}
		return
	}
	g.remove(m, step)
	g.rebalance(now, step, machine.Rebalance{Member: m.id, Cause: "a member's session timed out"})
}

func (g *Group) expirePending(now time.Time, step *machine.Step) {
	before := len(g.pending)
	for id, deadline := range g.pending {
		if due(deadline, now) {
			delete(g.pending, id)
		}
	}
	if len(g.pending) < before {
		g.maybeCompleteJoin(now, step)
	}
}

// expireSync removes the members that did not send SyncGroup in time, and starts a rebalance.
func (g *Group) expireSync(now time.Time, step *machine.Step) {
	g.syncDeadline = time.Time{}
	why := machine.Rebalance{Cause: "a member did not send SyncGroup in time"}
	for _, m := range slices.Clone(g.members) {
		if m.unsynced {
			why.Member = m.id
			g.remove(m, step)
		}
	}
	g.rebalance(now, step, why)
}

// rearm recomputes the earliest deadline.
func (g *Group) rearm() {
	g.next = time.Time{}
	for _, m := range g.members {
		g.armUnlessZero(m.session)
	}
	for _, deadline := range g.pending {
		g.armUnlessZero(deadline)
	}
	g.armUnlessZero(g.joinDeadline)
	g.armUnlessZero(g.syncDeadline)
}

func (g *Group) armUnlessZero(deadline time.Time) {
	if !deadline.IsZero() {
		g.arm(deadline)
	}
}
