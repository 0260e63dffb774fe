package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// arrive takes the last steps of a move, if that is safe. Where the replicas in sync come to be in one place, the
// leader there must have on its disk what was acknowledged before the others delete theirs. It flushes when it learns
// of the move, so it has to be heard of since.
func (s *situation) arrive(at located) (command.PartitionChange, bool) {
	p := at.Partition
	end, can := s.arrival(p)
	switch {
	case !can:
		return command.PartitionChange{}, false
	case !s.narrows(p, end):
	case p.Unheard == 0 && end.Leader != p.Leader:
		// The present leader knows of the move. Another one may have caught up without, or under an earlier target.
		change := keep(p)
		change.Witnesses = s.witnesses(p) // so that the partition has the index of this change
		return change, true
	case !s.sessions.await(at.ID, end.Leader, p.Unheard):
		return command.PartitionChange{}, false
	}
	return become(p, end), true
}

// arrival is what a partition is at the end of its move, and whether it has come so far: all added replicas are in
// sync, and no fewer stay in sync than without the move, or than the minimum asks for.
func (s *situation) arrival(p *image.Partition) (*image.Partition, bool) {
	lags := func(id kafka.BrokerID) bool { return !slices.Contains(p.ISR, id) && !slices.Contains(p.Removing, id) }
	if !p.Moving() || p.Leader == kafka.NoBroker || slices.ContainsFunc(p.Adding, lags) {
		return nil, false
	}
	end := s.rest(p, p.Removing)
	needed := max(p.Minimum(), len(except(p.ISR, p.Adding)))
	if p.Minimum() >= len(p.Original()) {
		needed = len(end.Replicas) // the minimum may be capped, and rises with the replicas
	}
	return end, end.Leader != kafka.NoBroker && len(end.ISR) >= min(needed, len(end.Replicas))
}

// narrows reports whether a change relies on a leader that must be heard from first. Either it has to wait for its disk
// only afterwards, or the change removes a replica whose exit from the ISR is unconfirmed: the leader may have lost
// power before that exit, and the replica then has the only copy.
func (s *situation) narrows(before, after *image.Partition) bool {
	return s.waitsForDisk(after) && (before.Leader != after.Leader || !s.waitsForDisk(before)) ||
		len(except(before.Witnesses, union(before.ISR, after.Replicas))) > 0
}

// rest is a partition that does not move, without some of its replicas. If its leader is among them, the first in sync
// leads that can; there may be none.
func (s *situation) rest(p *image.Partition, gone []kafka.BrokerID) *image.Partition {
	next := *p
	next.Adding, next.Removing, next.Directories = nil, nil, nil
	next.Replicas, next.ISR, next.Witnesses = except(p.Replicas, gone), except(p.ISR, gone), except(p.Witnesses, gone)
	for _, id := range next.Replicas {
		next.Directories = append(next.Directories, p.Directory(id))
	}
	next.MinISR = min(p.MinISR, int32(len(next.Replicas)))
	if next.Eligible = eligible(&next, next.ISR); next.Minimum() < p.Minimum() {
		next.Eligible = nil // as in Minimums
	}
	if slices.Contains(gone, p.Leader) {
		_, staying := able(s.Image, &next, next.ISR)
		next.Leader = leaderOf(&next, preferHealthy(s.Image, staying))
		next.Witnesses = union(next.Witnesses, next.ISR, next.Eligible)
	}
	return &next
}

// become is the change from one state of a partition to another. When a replica goes, another leader epoch begins. That
// replica deletes its log, so nothing that it has proved may count if it is added again.
func become(p, next *image.Partition) command.PartitionChange {
	change := keep(next)
	change.Replicas, change.Adding, change.Removing = next.Replicas, next.Adding, next.Removing
	change.Directories, change.MinISR = next.Directories, next.MinISR
	if len(except(p.Replicas, next.Replicas)) > 0 {
		change.LeaderEpoch++
	}
	return change
}

// except are those of some replicas that are not among others, in their order.
func except(replicas, others []kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(replicas), func(id kafka.BrokerID) bool { return slices.Contains(others, id) })
}
