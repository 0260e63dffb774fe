//go:build integration

package simulation

import "slices"

// restartingLogs are the replicas of a partition that were starting again in their last sample. Such a log publishes
// its new start as its high watermark, changes its files, and only then moves its end. It is empty meanwhile.
type restartingLogs []seenReplica

// follow checks that a log appends nothing below its start. replicasAgree checks that its end arrives there.
func (l *restartingLogs) follow(a *actor, p sampled, r seenReplica) {
	restarts := r.End < r.LocalStart
	*l = slices.DeleteFunc(*l, func(before seenReplica) bool {
		if restarts && before.process == r.process && before.LocalStart == r.LocalStart && r.End > before.End {
			a.failf("%v has grown below its start, from %v to %v", p.placed, before, r)
		}
		return before.on == r.on
	})
	if restarts {
		*l = append(*l, r)
	}
}

// offsetsInOrder checks the order of each replica's offsets, and that those of a leader only grow.
func offsetsInOrder(a *actor) {
	previous, restarting := remember[seenReplica](a), remember[restartingLogs](a)
	a.eachSample(func(a *actor, s *sample) {
		for _, p := range s.partitions {
			for _, r := range p.replicas {
				if r.LogStart > r.HighWatermark || r.HighWatermark > max(r.End, r.LocalStart) {
					a.failf("the offsets of %v are out of order on %v", p.placed, r)
				}
				restarting.of(p.placed).follow(a, p, r)
			}
			now, led := p.leader()
			if !led {
				continue
			}
			before := previous.of(p.placed)
			same := before.process == now.process && before.LeaderEpoch == now.LeaderEpoch
			if same && (now.HighWatermark < before.HighWatermark || now.End < before.End || now.LogStart < before.LogStart ||
				now.LastStable < before.LastStable && !a.learntOfLostMarker(p, *before, now)) {
				a.failf("the leader of %v went back from %v to %v; its last stable offset was %d and is %d", p.placed,
					*before, now, before.LastStable, now.LastStable)
			}
			*before = now
		}
	})
}

// learntOfLostMarker reports whether a leader whose log has started again at the remote end has read the producers
// from the bucket since, and found an open transaction. Uploads wait for the outcome, so only a loss leaves one there.
func (a *actor) learntOfLostMarker(p sampled, before, now seenReplica) bool {
	return a.excuse("lost-marker",
		before.LocalStart >= before.End && now.LastStable < before.LocalStart && a.mayHaveLost(p.id))
}
