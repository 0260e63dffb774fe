package sticky

import (
	"cmp"
	"slices"
)

// quota balances active tasks. Every thread may take q.each tasks, and q.extra threads may still take one more.
type quota struct{ each, extra int }

// give makes task p active on thread t if the quota allows it, and reports whether it did. A thread that has reached
// its quota stays full for the rest of the assignment.
func (q *quota) give(p *placement, t *thread) bool {
	switch {
	case t.load < q.each:
	case t.load == q.each && q.extra > 0:
		q.extra--
	default:
		return false
	}
	p.active = t
	t.load++
	return true
}

// giveInProcess finds the first thread of a process that can still take an active task, and assigns p to it. It reports
// whether there was such a thread. Any thread will do, because the threads of a process share a state directory.
func (q *quota) giveInProcess(p *placement, in *process) bool {
	for ; in.full < len(in.threads); in.full++ {
		if q.give(p, in.threads[in.full]) {
			return true
		}
	}
	return false
}

func assignActive(tasks []*placement, threads []*thread) {
	q := quota{each: len(tasks) / len(threads), extra: len(tasks) % len(threads)}

	// Sort by partition, so that a thread that must give up tasks keeps some of each subtopology.
	byPartition := slices.Clone(tasks)
	slices.SortStableFunc(byPartition, func(a, b *placement) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, p := range byPartition {
		if p.wasActive != nil {
			q.give(p, p.wasActive)
		}
	}

	rest := slices.DeleteFunc(slices.Clone(tasks), func(p *placement) bool { return p.active != nil })
	rest = slices.DeleteFunc(rest, func(p *placement) bool {
		return slices.ContainsFunc(p.wasStandby, func(t *thread) bool { return q.give(p, t) })
	})
	rest = slices.DeleteFunc(rest, func(p *placement) bool {
		return slices.ContainsFunc(p.holders(), func(t *thread) bool { return q.give(p, t) || q.giveInProcess(p, t.process) })
	})

	for load := range q.each + 1 {
		for _, t := range threads {
			if len(rest) > 0 && t.load == load && q.give(rest[0], t) {
				rest = rest[1:]
			}
		}
	}
}
