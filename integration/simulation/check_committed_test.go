//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// committedRange is what the leaders of a partition have declared: records in [start, end) must not be lost.
type committedRange struct {
	start, end int64
	endEpoch   kafka.LeaderEpoch // the latest in which the high watermark was at end
	endSince   time.Time         // the high watermark reached end after this time
	sampled    time.Time         // when a leader was last seen
	// firstEpoch is the one that began with an allowed loss. High watermarks of earlier leaders no longer count.
	firstEpoch kafka.LeaderEpoch
	leader     seenReplica // in the previous sample; zero if there was none
	// unconfirmed are the brokers that have led, and have not been seen as followers since.
	unconfirmed []kafka.BrokerID
	// current are the replicas that the previous sample has seen in the partition's epoch.
	current []kafka.BrokerID

	id kafka.TopicIDPartition
	// formerStart is what leaders had declared before the metadata was recovered. The replicas that have not been seen
	// since may still start there, although the new leader does not.
	formerStart int64
	unseen      []kafka.BrokerID
}

// committedEverywhere checks that every replica that may be elected has all committed records, on its disk or in the
// bucket.
func committedEverywhere(a *actor) {
	known := remember[committedRange](a)
	starts := map[kafka.TopicIDPartition]int64{} // including those that known has forgotten
	a.eachSample(func(a *actor, s *sample) {
		for _, p := range s.partitions {
			c := known.of(p.placed)
			if c.id != p.id {
				c.id, c.unseen, c.formerStart = p.id, slices.Clone(p.Replicas), starts[p.id]
			}
			c.learn(a, p)
			starts[p.id] = max(starts[p.id], c.start)
			for _, r := range p.replicas {
				if p.CountsOn(r.broker()) && !a.excuse("restarted-replica", slices.Contains(p.Restarted, r.broker())) {
					c.expectOn(a, p, r)
				}
			}
		}
	})
}

func (c *committedRange) learn(a *actor, p sampled) {
	leader, led := p.leader()
	// Only a leader moves the log start offset. One that was not seen in both samples may have done so unseen, and may
	// return much later.
	watched := led && leader.process == c.leader.process && leader.LeaderEpoch == c.leader.LeaderEpoch
	if c.leader.process != nil && !slices.Contains(p.Replicas, c.leader.broker()) { // no sample will see it again
		c.start = max(c.start, c.leader.CurrentLogStart())
	}
	c.leader = leader
	var current []kafka.BrokerID
	if p.Tier != nil {
		c.start = max(c.start, p.Tier.Start)
	}
	if !slices.Contains(c.unconfirmed, p.Leader) {
		c.unconfirmed = append(c.unconfirmed, p.Leader)
	}
	for _, r := range p.replicas {
		// A follower takes the log start offset of a replaced leader until it learns of the election.
		misled := !slices.Contains(c.current, r.broker()) && (p.Tier == nil || p.Tier.Segments == 0)
		if r.LeaderEpoch == p.Epoch {
			current = append(current, r.broker())
		}
		if at := slices.Index(c.unseen, r.broker()); at >= 0 {
			c.unseen = slices.Delete(c.unseen, at, at+1)
			// With tiered storage, the log start offset is in the metadata.
			if former := min(r.LogStart, c.formerStart); p.Tier == nil && former > c.start {
				a.expectRemovable(p, r, former)
				c.start = former
			}
		}
		leads, at := r.Leader == r.broker(), slices.Index(c.unconfirmed, r.broker())
		if r.LogStart > c.start && (leads || !watched || misled || at >= 0) {
			if !leads {
				a.expectRemovable(p, r, r.LogStart)
			}
			c.start = r.LogStart
		}
		if at >= 0 && !leads && r.broker() != p.Leader {
			c.unconfirmed = slices.Delete(c.unconfirmed, at, at+1)
		}
		switch {
		case !leads || r.LeaderEpoch < c.firstEpoch:
		case r.HighWatermark > c.end && r.LeaderEpoch < p.Epoch: // the samples of its successor do not date this
			c.end, c.endEpoch = r.HighWatermark, r.LeaderEpoch
		case r.HighWatermark > c.end:
			c.end, c.endEpoch, c.endSince = r.HighWatermark, r.LeaderEpoch, c.sampled
		case r.HighWatermark == c.end:
			c.endEpoch = max(c.endEpoch, r.LeaderEpoch)
		}
	}
	c.current = current
	if led {
		c.sampled = time.Now()
	}
}

// expectRemovable judges a follower's log start offset that no leader was seen to have: the settings or DeleteRecords
// must have allowed the removal of every record below it, at least before an undo or a disaster.
func (a *actor) expectRemovable(p sampled, r seenReplica, start int64) {
	a.model.mu.Lock()
	h := a.model.historyByID[p.id]
	allowed := h == nil || start <= h.mostRemovable()
	a.model.mu.Unlock()
	if !allowed {
		(&partition{history: h}).judgeLogStart(a, start, "on "+r.on.host())
	}
}

func (c *committedRange) expectOn(a *actor, p sampled, r seenReplica) {
	remoteEnd := c.start
	if p.Tier != nil {
		remoteEnd = max(remoteEnd, p.Tier.End)
	}
	switch {
	case r.LogStart > c.start:
		a.failf("%v starts at %d, but later on %v", p.placed, c.start, r)
	case r.LocalStart > remoteEnd:
		a.failf("offsets [%d, %d) of %v are neither in the bucket nor on %v", remoteEnd, r.LocalStart, p.placed, r)
	case max(r.End, remoteEnd) >= c.end:
	case p.Epoch > c.endEpoch && a.excuse("lost-record", a.lossPermitted(p.id, max(r.End, remoteEnd), c.endSince)):
		a.reach(allowedLoss, 1)
		c.end, c.firstEpoch = 0, p.Epoch
	default:
		a.failf("%v had high watermark %d in epoch %d, but relies on %v", p.placed, c.end, c.endEpoch, r)
	}
}

// lossPermitted reports whether the model allows the loss of an offset that was committed after a time.
func (s *simulation) lossPermitted(id kafka.TopicIDPartition, offset int64, committed time.Time) bool {
	return s.hadLoss(id, func(l *loss) bool { return l.covers(offset) && l.follows(committed) })
}
