package balance

import (
	"cmp"
	"slices"
)

// leadership tracks the preferred leaders. Its slices are indexed by broker.index, the position in planner.open.
type leadership struct {
	counts []int          // number of partitions with the broker as preferred leader
	led    [][]*partition // the partitions that the broker leads and may hand over to another replica
}

// evenLeaders balances preferred leaders by reordering replicas, which copies no data. It stops when no broker can pass
// a leadership, directly or through a chain of other brokers, to a broker that leads at least two fewer partitions.
func (p *planner) evenLeaders() {
	l := leadership{counts: make([]int, len(p.open)), led: make([][]*partition, len(p.open))}
	var changed, others []*partition
	total := 0
	for i := range p.partitions {
		one := &p.partitions[i]
		if one.is[0].role != Open {
			continue
		}
		l.counts[one.is[0].index]++
		total++
		switch {
		case one.pinned:
		case !slices.Equal(one.is, one.was):
			changed = append(changed, one)
		case p.goal.Even:
			others = append(others, one)
		}
	}
	// Direct handovers from brokers above the mean to those below do most of the work. Prefer partitions that change
	// anyway.
	for _, one := range slices.Concat(changed, others) {
		next := slices.MinFunc(one.is, func(a, b *broker) int { return cmp.Compare(l.counts[a.index], l.counts[b.index]) })
		from, to := l.counts[one.is[0].index], l.counts[next.index]
		if from-to >= 2 && from*len(p.open) > total && to*len(p.open) < total {
			l.handOver(one, next)
		}
		l.led[one.is[0].index] = append(l.led[one.is[0].index], one)
	}
	for done := make([]bool, len(p.open)); slices.Contains(done, false); {
		most := slices.Index(done, false)
		for i, count := range l.counts {
			if !done[i] && count > l.counts[most] {
				most = i
			}
		}
		if l.counts[most]-slices.Min(l.counts) < 2 {
			return
		}
		for _, i := range l.relieve(most) {
			done[i] = true
		}
	}
}

func (l *leadership) handOver(one *partition, to *broker) {
	l.counts[one.is[0].index]--
	l.counts[to.index]++
	at := slices.Index(one.is, to)
	one.is[0], one.is[at] = to, one.is[0]
}

// relieve moves one leadership away from broker first, along the shortest chain of handovers that ends at a broker with
// at least two fewer leaders, and returns nil. If there is no such chain, it returns the brokers that it has reached,
// none of which can be relieved either.
func (l *leadership) relieve(first int) (reached []int) {
	by := make([]*partition, len(l.counts)) // for each broker reached, the partition whose leadership it would take over
	reached = []int{first}
	for next := 0; next < len(reached); next++ {
		for _, one := range l.led[reached[next]] {
			for _, b := range one.is[1:] {
				if b.index == first || by[b.index] != nil {
					continue
				}
				by[b.index], reached = one, append(reached, b.index)
				if l.counts[b.index] <= l.counts[first]-2 {
					l.passAlong(by, b)
					return nil
				}
			}
		}
	}
	return reached
}

// passAlong applies the chain of leadership handovers that relieve recorded in by, working backwards from its last
// broker, to.
func (l *leadership) passAlong(by []*partition, to *broker) {
	for by[to.index] != nil {
		one := by[to.index]
		from := one.is[0]
		l.handOver(one, to)
		at := slices.Index(l.led[from.index], one)
		l.led[from.index] = slices.Delete(l.led[from.index], at, at+1)
		l.led[to.index] = append(l.led[to.index], one)
		to = from
	}
}
