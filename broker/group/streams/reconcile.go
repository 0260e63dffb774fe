package streams

// reconcile moves a member as far towards its target as is safe now.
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

// stillRuns reports whether a member may still run a revoked task, in any role other than the one that it keeps. That
// is assumed if it does not report its tasks.
func stillRuns(owned, keeps, revoking tasks) bool {
	for r := range owned {
		if revoking.hasInAnyRole(r.Task) && !keeps.has(r.Task, r.role) {
			return true
		}
	}
	return owned == nil && len(revoking) > 0
}

// approach returns the member's next step. First it revokes tasks in its old epoch. Then it enters the target's epoch,
// gets the tasks that are free, and waits for the others. A task that only changes its role stays with the member
// throughout, so that its stores stay open.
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

// isFree reports whether no other member of the process has the task and, for the active role, no other member at all
// has it active.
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
