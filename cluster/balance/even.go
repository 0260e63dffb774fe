package balance

import (
	"cmp"
	"math/bits"
	"slices"
)

// listMovable records which replicas may move. Newly added replicas may move even if Goal.Even is false, because they
// must be copied anyway.
func (p *planner) listMovable() {
	for i := range p.partitions {
		one := &p.partitions[i]
		for _, b := range one.is {
			if !one.pinned && (p.goal.Even || !slices.Contains(one.was, b)) {
				b.movable = append(b.movable, int32(i))
			}
		}
	}
}

// level evens out a load metric across the open brokers. It repeatedly calls give to move load from a more loaded to a
// less loaded broker, as long as some pair differs by more than allowed and give finds a move. It reports whether
// anything moved.
func (p *planner) level(load func(*broker) int64, allowed int64, give func(from, to *broker) bool) (moved bool) {
	order := slices.Clone(p.open)
	barren := make([]bool, len(order)*len(order)) // broker pairs for which give found no move
	sealed := make([]bool, len(order)*p.racks)    // (broker, rack) pairs with no allowed move
	step := func() bool {
		slices.SortFunc(order, func(a, b *broker) int {
			return cmp.Or(cmp.Compare(load(a), load(b)), cmp.Compare(a.beside, b.beside), cmp.Compare(a.id, b.id))
		})
		for _, from := range slices.Backward(order) {
			for _, to := range order {
				if load(from)-load(to) <= allowed {
					break
				}
				pair, rack := &barren[from.index*len(order)+to.index], &sealed[from.index*p.racks+to.rack]
				if *pair || *rack {
					continue
				}
				if give(from, to) {
					return true
				}
				*pair = true
				*rack = !slices.ContainsFunc(from.movable, func(i int32) bool { return p.partitions[i].staysSpread(from, to) })
			}
		}
		return false
	}
	for step() {
		moved = true
	}
	return moved
}

// staysSpread reports whether the partition stays at least as evenly spread over racks if a replica moves between two
// brokers.
func (one *partition) staysSpread(from, to *broker) bool {
	return from.rack == to.rack || one.inRack(to.rack) < one.inRack(from.rack)
}

// cost returns the additional bytes that the plan copies if the replica moves between two brokers.
func (one *partition) cost(from, to *broker) int64 {
	if slices.Contains(one.was, from) && !slices.Contains(one.was, to) {
		return one.tail
	}
	return 0
}

func (p *planner) shift(i int32, from, to *broker) {
	p.remove(&p.partitions[i], from)
	p.add(&p.partitions[i], to)
	at, _ := slices.BinarySearch(from.movable, i)
	from.movable = slices.Delete(from.movable, at, at+1)
	at, _ = slices.BinarySearch(to.movable, i)
	to.movable = slices.Insert(to.movable, at, i)
}

const (
	// The sample size of planner.candidates. Of a broker's movable replicas, sorted by weight, it tries the `ends`
	// lightest and heaviest, and one from each of `stretches` equal ranges in between. Planning a move thus takes about
	// the same time for any number of replicas.
	stretches = 32
	ends      = 8
)

// candidates returns a sample of the partitions whose replica may move between two brokers, as indexes into
// p.partitions, lightest first. The sample is empty only if no replica may move.
func (p *planner) candidates(from, to *broker) []int32 {
	found := make([]int32, 0, stretches+2*ends)
	// Vary the starting point within each sampled range, or each search would skip over ever more partitions that were
	// already moved.
	begin := int(uint32(len(from.movable)+31*len(to.movable)) * 2654435761 >> 8)
	width := (len(from.movable) - 2*ends + stretches - 1) / stretches
	for rest := from.movable; len(rest) > 0; {
		size := 1
		if len(from.movable)-len(rest) >= ends && len(rest) > ends {
			size = min(width, len(rest)-ends)
		}
		for step := range size {
			i := rest[(begin+step)%size]
			if one := &p.partitions[i]; !slices.Contains(one.is, to) && one.staysSpread(from, to) {
				found = append(found, i)
				break
			}
		}
		rest = rest[size:]
	}
	return found
}

// means returns the average replica count and bytes of the brokers with role Open.
func (p *planner) means() (count, bytes int64) {
	for _, b := range p.open {
		count, bytes = count+b.count, bytes+b.bytes
	}
	brokers := int64(max(len(p.open), 1))
	return count / brokers, bytes / brokers
}

// evenCounts moves replicas until the open brokers' replica counts differ by at most one, as far as racks allow, and
// reports whether any moved. It prefers replicas that also balance the bytes, so that evenBytes rarely needs further
// moves.
func (p *planner) evenCounts() bool {
	count, bytes := p.means()
	enough := bytes - bytes/200*int64(p.goal.Tolerance) // keep half of the tolerance as a margin
	return p.level(func(b *broker) int64 { return b.count }, 1, func(from, to *broker) bool {
		found := p.candidates(from, to)
		if len(found) == 0 {
			return false
		}
		gap := min(enough-to.bytes, from.bytes-enough)
		pace := gap / max(min(count-to.count, from.count-count), 1)
		p.shift(slices.MinFunc(found, func(i, j int32) int {
			a, b := &p.partitions[i], &p.partitions[j]
			if order := cmp.Compare(a.rank(from, to, gap, pace), b.rank(from, to, gap, pace)); order != 0 {
				return order
			}
			return cmp.Compare(p.surplus(b, from, to), p.surplus(a, from, to))
		}), from, to)
		return true
	})
}

// negligibleBytes is the size below which a copy counts as free.
const negligibleBytes = 1 << 20

// rank scores a replica for a move; lower is better. gap is the total bytes that should move between the brokers, and
// pace is the share of gap for each replica still to move. Replicas that weigh no more than gap come first, ordered by
// bytes copied per byte of weight. Heavier and empty replicas follow, ordered by bytes copied. Ranks are coarse, so
// that the spread of topics over brokers can break ties.
func (one *partition) rank(from, to *broker, gap, pace int64) int64 {
	const grades = 4
	cost := one.cost(from, to)
	if one.weight == 0 || one.weight > gap {
		return 2*(grades+1) + int64(bits.Len64(uint64(cost/negligibleBytes)))
	}
	rank := 2 * min(grades*cost/one.weight, grades)
	if one.weight < pace/2 {
		rank++
	}
	return rank
}

// surplus measures how much a move would improve the spread of the partition's topic: it returns the excess of that
// topic's replicas on from over those on to, relative to the size of the topic.
func (p *planner) surplus(one *partition, from, to *broker) float64 {
	more := p.ofTopic[topicOn{one.topic, from.id}] - p.ofTopic[topicOn{one.topic, to.id}]
	return float64(more-1) / float64(one.siblings) // a difference of one replica cannot be improved
}

// none is a partition index that means no partition, as in a swap in which only one replica moves.
const none int32 = -1

// evenBytes balances the bytes of the open brokers, and reports whether any replica moved. It swaps heavy replicas for
// light ones, so that the replica counts stay even.
func (p *planner) evenBytes() bool {
	count, bytes := p.means()
	allowed := max(bytes/100*int64(p.goal.Tolerance), p.goal.SlackBytes)
	// One huge partition can make an even load impossible. Requiring a minimum gain then prevents endless swaps of small
	// partitions.
	least := max(bytes/max(count, 1)/2, 1)
	return p.level(func(b *broker) int64 { return b.bytes }, allowed, func(from, to *broker) bool {
		heavy, light := p.bestTrade(from, to, least)
		if heavy == none {
			return false
		}
		p.shift(heavy, from, to)
		if light != none {
			p.shift(light, to, from)
		}
		return true
	})
}

// bestTrade finds the swap of a heavy replica on from for a light one on to that most reduces the brokers' difference
// in bytes, per byte copied. The reduction must reach both least and a quarter of the two replicas' weight. heavy is
// none if there is no such swap, and light is none for a one-way move.
func (p *planner) bestTrade(from, to *broker, least int64) (heavy, light int32) {
	heavy, light = none, none
	given := p.candidates(from, to)
	if len(given) == 0 {
		return heavy, light
	}
	taken := p.candidates(to, from)
	if from.count > to.count {
		taken = append(taken, none)
	}
	apart, best := from.bytes-to.bytes, 0.0
	for _, j := range taken {
		var back, backCost int64
		if j != none {
			back, backCost = p.partitions[j].weight, p.partitions[j].cost(to, from)
		}
		for _, i := range given {
			one := &p.partitions[i]
			gain := 2 * min(one.weight-back, apart-(one.weight-back))
			if gain < least || 4*gain < one.weight+back {
				continue
			}
			if worth := float64(gain) / float64(one.cost(from, to)+backCost+negligibleBytes); worth > best {
				heavy, light, best = i, j, worth
			}
		}
	}
	return heavy, light
}
