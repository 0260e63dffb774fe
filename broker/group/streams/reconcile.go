package streams

// reconcile moves a member as far towards its target assignment as is safe now, and returns the updated member. owned
// is the tasks that its heartbeat reported, or nil.
func (c *change) reconcile(m *member, owned tasks) *member {
	if m.reconciledTo(c.assignment.Epoch) || m.state == unrevoked && stillRuns(owned, m.assigned, m.revoking) {
		return m
	}
	next := c.approach(m, owned)
	if !next.sameProgress(m) {
		c.setCurrent(next)
	}
	return next
}

// stillRuns reports whether a member still runs a task that it must revoke. owned is the tasks that it reported; if it
// is nil, the member is assumed to run all of revoking. A task does not count if keeps contains it in the reported
// role.
func stillRuns(owned, keeps, revoking tasks) bool {
	for r := range owned {
		if revoking.hasInAnyRole(r.Task) && !keeps.has(r.Task, r.role) {
			return true
		}
	}
	return owned == nil && len(revoking) > 0
}

// approach returns a copy of m that is one step closer to its target assignment. A member first revokes tasks in its
// old epoch. Then it advances to the assignment epoch, acquires the tasks that are free, and waits for the rest. A task
// that only changes its role stays with the member throughout, so that its state stores stay open.
func (g *Group) approach(m *member, owned tasks) *member {
	target, keeps, revoking := g.target[m.id], tasks{}, tasks{}
	for r, since := range m.assigned {
		if target.has(r.Task, r.role) || target.has(r.Task, active) {
			keeps[r] = since
			continue
		}
		revoking[r] = since
		if target.has(r.Task, standby) {
			keeps[replica{r.Task, standby}] = 0
		}
	}
	if stillRuns(owned, keeps, revoking) {
		return m.with(func(next *member) { next.state, next.assigned, next.revoking = unrevoked, keeps, revoking })
	}
	state := stable
	for r := range target {
		switch {
		case keeps.has(r.Task, r.role):
		case !g.isFree(m, r):
			state = unreleased
		case r.role == active:
			delete(keeps, replica{r.Task, standby})
			keeps[r] = g.assignment.Epoch
		default:
			keeps[r] = 0
		}
	}
	return m.with(func(next *member) {
		next.state, next.assigned, next.revoking = state, keeps, nil
		if next.epoch != g.assignment.Epoch {
			next.epoch, next.previousEpoch = g.assignment.Epoch, m.epoch
		}
	})
}

// isFree reports whether m may acquire r. No other member of m's process may hold the task and, if r is active, the
// task must not be active on any other member of the group.
func (g *Group) isFree(m *member, r replica) bool {
	own := func(as role) int {
		if m.assigned.has(r.Task, as) || m.revoking.has(r.Task, as) {
			return 1
		}
		return 0
	}
	return g.inProcess[taskInProcess{r.Task, m.metadata.ProcessID}] == own(active)+own(standby) &&
		(r.role != active || g.running[r.Task] == own(active))
}
