package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// completeMove returns the next change toward completing a partition's reassignment, or false if there is none yet. If
// the ISR ends up in one failure domain, the leader must flush all acknowledged records before the removed replicas
// delete their logs. A leader flushes when it learns of the reassignment, so completeMove then waits until it reports
// having applied that metadata.
func (s *situation) completeMove(at located) (command.PartitionChange, bool) {
	p := at.Partition
	end, can := s.stateAfterMove(p)
	switch {
	case !can:
		return command.PartitionChange{}, false
	case !s.narrows(p, end):
	case p.Unheard == 0 && end.Leader != p.Leader:
		// Only the current leader is known to have seen the reassignment. The next leader may have caught up without seeing
		// it, or under an earlier target, so write a change that it must report having applied.
		change := keep(p)
		change.Witnesses = s.witnesses(p) // setting Witnesses records this change's index in Unheard
		return change, true
	case !s.sessions.await(at.ID, end.Leader, p.Unheard):
		return command.PartitionChange{}, false
	}
	return become(p, end), true
}

// stateAfterMove returns a partition's state after its reassignment, and whether the reassignment can complete now.
// That requires a leader, and that the added replicas are in sync. The resulting ISR must also be at least as large as
// both the minimum ISR size and the current ISR without the added replicas. An ISR of all remaining replicas is always
// large enough.
func (s *situation) stateAfterMove(p *image.Partition) (*image.Partition, bool) {
	lags := func(id kafka.BrokerID) bool { return !slices.Contains(p.ISR, id) && !slices.Contains(p.Removing, id) }
	if !p.Moving() || p.Leader == kafka.NoBroker || slices.ContainsFunc(p.Adding, lags) {
		return nil, false
	}
	end := s.rest(p, p.Removing)
	needed := max(p.Minimum(), len(except(p.ISR, p.Adding)))
	if p.Minimum() >= len(p.Original()) {
		// MinISR may be capped at the old replica count, and could rise after the move, so require a full ISR.
		needed = len(end.Replicas)
	}
	return end, end.Leader != kafka.NoBroker && len(end.ISR) >= min(needed, len(end.Replicas))
}

// narrows reports whether the change from before to after must wait until the leader confirms that it has applied the
// partition's last change. This is the case if the leader must start to flush before it acknowledges. It is also the
// case if the change removes a witness that has left the ISR: the leader may have lost power before it learned of that,
// leaving the witness with the only copy.
func (s *situation) narrows(before, after *image.Partition) bool {
	return s.waitsForDisk(after) && (before.Leader != after.Leader || !s.waitsForDisk(before)) ||
		len(except(before.Witnesses, union(before.ISR, after.Replicas))) > 0
}

// rest returns a copy of p with its reassignment ended and the replicas in gone removed. If the leader is removed, the
// first available in-sync replica, preferably a healthy one, becomes the leader.
func (s *situation) rest(p *image.Partition, gone []kafka.BrokerID) *image.Partition {
	next := *p
	next.Adding, next.Removing, next.Directories = nil, nil, nil
	next.Replicas, next.ISR, next.Witnesses = except(p.Replicas, gone), except(p.ISR, gone), except(p.Witnesses, gone)
	for _, id := range next.Replicas {
		next.Directories = append(next.Directories, p.Directory(id))
	}
	next.MinISR = min(p.MinISR, int32(len(next.Replicas)))
	next.Eligible = eligible(&next, next.ISR)
	if next.Minimum() < p.Minimum() {
		next.Eligible = nil // a lower minimum invalidates the eligible replicas; see Minimums
	}
	if slices.Contains(gone, p.Leader) {
		_, staying := able(s.Image, &next, next.ISR)
		next.Leader = leaderOf(&next, preferHealthy(s.Image, staying))
		next.Witnesses = union(next.Witnesses, next.ISR, next.Eligible)
	}
	return &next
}

// become returns the change from p to next. Removing a replica bumps the leader epoch: the replica deletes its log, so
// its earlier progress must not count if it is added again.
func become(p, next *image.Partition) command.PartitionChange {
	change := keep(next)
	change.Replicas, change.Adding, change.Removing = next.Replicas, next.Adding, next.Removing
	change.Directories, change.MinISR = next.Directories, next.MinISR
	if len(except(p.Replicas, next.Replicas)) > 0 {
		change.LeaderEpoch++
	}
	return change
}

// except returns the replicas that are not in others, in order.
func except(replicas, others []kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(replicas), func(id kafka.BrokerID) bool { return slices.Contains(others, id) })
}
