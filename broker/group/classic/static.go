package classic

import (
	"time"

	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// replacement tracks a restarted static member while its new member id is being written.
type replacement struct {
	member *member
	before member // the previous state, for a rollback
	waiter machine.Waiter
	leader string // the group's leader before the replacement
	skips  bool   // the request version supports SkipAssignment (KIP-814)
}

// replaceStatic gives a restarted static member a new member id, and fences the old one. A stable group rebalances only
// if the selected protocol would change.
func (g *Group) replaceStatic(now time.Time, j Join, m *member, newID string, step *machine.Step) {
	g.respondToJoin(m, joinError(kafka.FencedInstanceID, m.id), step)
	g.respondToSync(m, syncError(kafka.FencedInstanceID), step)
	r := replacement{
		member: m, before: *m, waiter: j.Waiter, leader: g.leader,
		skips: j.Request.Version >= skipAssignmentVersion,
	}
	g.rename(m, newID)
	m.isNew = false
	g.update(m, j, step)
	g.expect(m, now.Add(m.sessionTimeout))
	why := j.Why("a static member rejoined", newID)
	switch {
	case g.state == Stable && g.choose() == *g.protocol:
		g.write(step, nil, func(now time.Time, err error) machine.Step { return g.replaced(now, r, err) })
	case g.state == CompletingRebalance:
		g.prepare(now, step, why) // the leader may be assigning to the old id
	default:
		g.rebalance(now, step, why)
	}
}

func (g *Group) rename(m *member, newID string) {
	delete(g.byID, m.id)
	if g.leader == m.id {
		g.leader = newID
	}
	m.id = newID
	g.byID[newID] = m
}

// replaced responds to a restarted static member's JoinGroup once its new member id is written, and restores the old id
// if the write failed. It does nothing if the member has left or a rebalance has started, since those events answer the
// request themselves.
func (g *Group) replaced(now time.Time, r replacement, err error) machine.Step {
	var step machine.Step
	m := r.member
	if m.join != r.waiter || g.state != Stable {
		return step
	}
	g.expect(m, now.Add(m.sessionTimeout))
	if err != nil {
		g.respondToJoin(m, joinError(writeError(err), ""), &step)
		g.count(m, -1)
		g.rename(m, r.before.id)
		m.client, m.protocols = r.before.client, r.before.protocols
		m.sessionTimeout, m.rebalanceTimeout = r.before.sessionTimeout, r.before.rebalanceTimeout
		g.count(m, 1)
		return step
	}
	response := g.joined(m)
	if r.skips {
		response.SkipAssignment = m.id == g.leader
	} else {
		// Return the old leader id, so that the member does not act as the leader and compute an assignment.
		response.LeaderID, response.Members = r.leader, nil
	}
	g.respondToJoin(m, response, &step)
	return step
}
