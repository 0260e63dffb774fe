package sticky

import (
	"cmp"
	"container/heap"
	"slices"
)

// process is an instance of the application.
type process struct {
	threads []*thread
	full    int // threads[:full] have reached their quota of active tasks

	lightest *thread // the thread with the fewest tasks
	load     int     // the total load of its threads
	position int     // its index in the byLoad heap
}

func (p *process) measure() {
	p.lightest, p.load = p.threads[0], 0
	for _, t := range p.threads {
		p.load += t.load
		if t.load < p.lightest.load {
			p.lightest = t
		}
	}
}

func (p *process) lighterThan(other *process) bool {
	return cmp.Or(cmp.Compare(p.lightest.load, other.lightest.load), cmp.Compare(p.load, other.load),
		cmp.Compare(p.lightest.ID, other.lightest.ID)) < 0
}

// byLoad is a min-heap of processes, ordered by the load of each one's least loaded thread.
type byLoad []*process

func (h *byLoad) Len() int           { return len(*h) }
func (h *byLoad) Less(i, j int) bool { return (*h)[i].lighterThan((*h)[j]) }

func (h *byLoad) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].position, all[j].position = i, j
}

func (h *byLoad) Push(p any) {
	p.(*process).position = len(*h)
	*h = append(*h, p.(*process))
}

func (h *byLoad) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// charge adds by to the load of a thread, and restores the heap order.
func (h *byLoad) charge(t *thread, by int) {
	t.load += by
	t.process.measure()
	heap.Fix(h, t.process.position)
}

// lightestWithout searches the subtree of the heap at position for the least loaded process that does not hold task p.
// It returns nil if there is none.
func (h *byLoad) lightestWithout(p *placement, position int) *process {
	if position >= len(*h) {
		return nil
	}
	if candidate := (*h)[position]; !p.isIn(candidate) {
		return candidate
	}
	left, right := h.lightestWithout(p, 2*position+1), h.lightestWithout(p, 2*position+2)
	if left == nil || right != nil && right.lighterThan(left) {
		return right
	}
	return left
}

// isIn reports whether a process has the task in any role.
func (p *placement) isIn(in *process) bool {
	return p.active.process == in || slices.ContainsFunc(p.standbys, func(t *thread) bool { return t.process == in })
}

// assignStandbys assigns count standbys to each stateful task. count must be less than the number of processes.
func assignStandbys(tasks []*placement, processes []*process, count int) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(p *placement) bool { return !p.stateful })
	for _, p := range tasks {
		for _, t := range p.holders() {
			if len(p.standbys) < count && !p.isIn(t.process) {
				p.standbys = append(p.standbys, t)
				t.load++
			}
		}
	}
	loads := &byLoad{}
	for _, one := range processes {
		one.measure()
		heap.Push(loads, one)
	}
	for _, p := range tasks {
		for len(p.standbys) < count {
			t := loads.lightestWithout(p, 0).lightest
			p.standbys = append(p.standbys, t)
			loads.charge(t, 1)
		}
	}
	for moved := true; moved; { // each move makes the loads more even, so the loop terminates
		moved = false
		for _, p := range tasks {
			moved = loads.relieve(p) || moved
		}
	}
}

// relieve moves a task's standbys to threads that have at least two tasks fewer, and reports whether any has moved.
func (h *byLoad) relieve(p *placement) (moved bool) {
	for i, from := range p.standbys {
		to := from.process.lightest
		if other := h.lightestWithout(p, 0); other != nil && other.lightest.load < to.load {
			to = other.lightest
		}
		if to.load+1 < from.load {
			p.standbys[i], moved = to, true
			h.charge(from, -1)
			h.charge(to, 1)
		}
	}
	return moved
}
