//go:build integration

package simulation

// offsetsInOrder checks the order of each replica's offsets, and that those of a leader only grow.
func offsetsInOrder(a *actor) {
	previous := remember[seenReplica](a)
	a.eachSample(func(a *actor, s *sample) {
		for _, p := range s.partitions {
			for _, r := range p.replicas {
				if r.LogStart > r.HighWatermark ||
					r.HighWatermark > r.End && !a.excuse("restarting-log", r.HighWatermark <= r.LocalStart) {
					a.failf("the offsets of %v are out of order on %v", p.placed, r)
				}
			}
			now, led := p.leader()
			if !led {
				continue
			}
			before := previous.of(p.placed)
			same := before.process == now.process && before.LeaderEpoch == now.LeaderEpoch
			if same && (now.HighWatermark < before.HighWatermark || now.End < before.End || now.LogStart < before.LogStart ||
				now.LastStable < before.LastStable && !a.excuse("unknown-producers", before.LocalStart >= before.End)) {
				a.failf("the leader of %v went back from %v to %v; its last stable offset was %d and is %d", p.placed,
					*before, now, before.LastStable, now.LastStable)
			}
			*before = now
		}
	})
}
