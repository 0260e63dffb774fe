//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
)

// departures are the followers that have left the ISR of a partition in its current leader epoch, since the leader has
// started. A restarted leader may keep its epoch, but does not know of the fetches that it has served before.
type departures struct {
	previous placed
	leader   *firn.Node
	end      int64 // of the leader's log in the previous sample
	left     map[kafka.BrokerID]departure
}

type departure struct {
	at        time.Time
	leaderEnd int64
}

// joinsByFetching checks that a follower that has left the ISR while it lacked records returns only after a fetch.
func joinsByFetching(a *actor) {
	known := remember[departures](a)
	a.eachSample(func(a *actor, s *sample) {
		for _, p := range s.partitions {
			leader, led := p.leader()
			d := known.of(p.placed)
			if !led || d.previous.Partition == nil || d.previous.Epoch != p.Epoch || d.leader != leader.process {
				*d = departures{previous: p.placed, leader: leader.process}
				continue
			}
			// An append may come between a departure and its sample, when the leader has already asked for the return.
			endBefore := d.end
			d.end = leader.End
			if d.previous.PartitionEpoch == p.PartitionEpoch {
				continue
			}
			for _, f := range leader.Followers() {
				was, is := slices.Contains(d.previous.ISR, f.Follower), slices.Contains(p.ISR, f.Follower)
				left, known := d.left[f.Follower]
				switch {
				case was && !is:
					if d.left == nil {
						d.left = map[kafka.BrokerID]departure{}
					}
					d.left[f.Follower] = departure{time.Now(), endBefore}
				case was || !is || !known:
				case f.EndOffset < left.leaderEnd && f.Fetched.Before(left.at.Add(-a.session/2)):
					a.failf("broker %d is in sync again without a fetch: it left %v ago, and has %d records of %d in %v",
						f.Follower, time.Since(left.at), f.EndOffset, left.leaderEnd, p.placed)
				default:
					a.reach(rejoinedISR, 1)
				}
			}
			d.previous = p.placed
		}
	})
}
