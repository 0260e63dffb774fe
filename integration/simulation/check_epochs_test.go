//go:build integration

package simulation

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// leaderships is what the metadata of any node has said about a partition.
type leaderships struct {
	leaders map[kafka.LeaderEpoch]kafka.BrokerID
	states  map[int32]string // by partition epoch
	newest  change
}

// oneLeaderPerEpoch checks that an epoch never has two meanings, on any node, and that the metadata moves forward only.
func oneLeaderPerEpoch(a *actor) {
	known := remember[leaderships](a)
	a.eachChange(func(a *actor, c change) {
		l := known.of(c.placed)
		if l.leaders == nil {
			*l = leaderships{map[kafka.LeaderEpoch]kafka.BrokerID{}, map[int32]string{}, c}
		}
		if before, seen := l.leaders[c.Epoch]; seen && c.Leader != kafka.NoBroker && before != c.Leader {
			a.failf("%v has applied %v, but broker %d has led in that epoch", c.by, c.placed, before)
		}
		if c.Leader != kafka.NoBroker {
			l.leaders[c.Epoch] = c.Leader
		}
		state := fmt.Sprint(c.Leader, c.Epoch, c.Replicas, c.ISR)
		if before, seen := l.states[c.PartitionEpoch]; seen && before != state {
			a.failf("%v has applied %v, but partition epoch %d stood for %s", c.by, c.placed, c.PartitionEpoch, before)
		}
		l.states[c.PartitionEpoch] = state
		if !wellFormed(c.placed) {
			a.failf("%v has applied %v, whose leader, ISR and replicas contradict each other", c.by, c.placed)
		}
		if c.index > l.newest.index {
			if goesBack(l.newest.placed, c.placed) {
				a.failf("the metadata went back from %v to %v", l.newest.placed, c.placed)
			}
			l.newest = c
		}
	})
}

func wellFormed(p placed) bool {
	stranger := func(id kafka.BrokerID) bool { return !slices.Contains(p.Replicas, id) }
	inSync := func(id kafka.BrokerID) bool { return slices.Contains(p.ISR, id) }
	return (p.Leader == kafka.NoBroker || inSync(p.Leader)) && !slices.ContainsFunc(p.Eligible, inSync) &&
		!slices.ContainsFunc(slices.Concat(p.ISR, p.Eligible), stranger) && (p.Tier == nil || p.Tier.Start <= p.Tier.End)
}

func goesBack(from, to placed) bool {
	return to.Epoch < from.Epoch || to.PartitionEpoch < from.PartitionEpoch ||
		from.Tier != nil && (to.Tier == nil || to.Tier.Start < from.Tier.Start)
}
