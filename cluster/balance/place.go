package balance

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// place makes a partition's mandatory changes: it removes replicas from leaving brokers and sets the replication
// factor. With Goal.Even it also spreads the replicas over racks. It returns true if a mandatory change is impossible.
func (p *planner) place(one *partition) (Stuck, bool) {
	wanted := cmp.Or(p.goal.Replicas, len(one.is))
	roles := [Leaving + 1]int{}
	for _, b := range one.is {
		roles[b.role]++
	}
	offline, possible := one.Leader == kafka.NoBroker, len(p.open)+roles[Closed]
	if must := roles[Leaving] > 0 || wanted != len(one.is); must && (offline || possible < wanted) {
		one.pinned = true
		return Stuck{Partition: one.ID, Offline: offline, Wanted: wanted, Possible: possible}, true
	}
	for _, b := range one.was {
		if b.role == Leaving {
			p.remove(one, b)
		}
	}
	for len(one.is) > wanted {
		p.remove(one, one.worst())
	}
	for len(one.is) < wanted {
		p.add(one, p.best(one))
	}
	one.pinned = offline || slices.ContainsFunc(one.is, func(b *broker) bool { return b.role == Closed })
	if p.goal.Even && !one.pinned && p.racks > 1 {
		p.spread(one)
	}
	return Stuck{}, false
}

// spread moves a partition's replicas out of its most crowded rack, as long as a rack with at least two fewer replicas
// has an available broker.
func (p *planner) spread(one *partition) {
	for {
		from := one.worst()
		crowd := one.inRack(from.rack)
		if crowd < 2 {
			return
		}
		to := p.best(one)
		if to == nil || one.inRack(to.rack) > crowd-2 {
			return
		}
		p.remove(one, from)
		p.add(one, to)
	}
}

// worst returns the broker whose replica should be removed first. It prefers a broker that is not Open, then the most
// crowded rack, then the highest load, and then the last replica in the list.
func (one *partition) worst() *broker {
	worst := one.is[0]
	for _, b := range one.is[1:] {
		if cmp.Or(cmp.Compare(b.role, worst.role), cmp.Compare(one.inRack(b.rack), one.inRack(worst.rack)),
			compareLoads(b, worst)) >= 0 {
			worst = b
		}
	}
	return worst
}

// best returns the broker that should get the partition's next replica, or nil if every open broker has a replica.
func (p *planner) best(one *partition) (best *broker) {
	var crowd int
	for _, b := range p.open {
		if slices.Contains(one.is, b) {
			continue
		}
		if in := one.inRack(b.rack); best == nil || in < crowd || in == crowd && compareLoads(b, best) < 0 {
			best, crowd = b, in
		}
	}
	return best
}

func compareLoads(a, b *broker) int {
	return cmp.Or(cmp.Compare(a.count, b.count), cmp.Compare(a.beside, b.beside), cmp.Compare(a.bytes, b.bytes))
}
