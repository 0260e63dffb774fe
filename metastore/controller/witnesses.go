package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// After a power loss, a broker may lack records that it has acknowledged. A broker that cannot prove that its logs are
// complete is therefore not trusted as an in-sync or eligible replica; see withdraw. If no trusted replica remains, the
// leader is chosen from the witnesses: the replicas that were in sync or eligible when a leader was last heard from.
// Once all witnesses are back, the one with the longest log is elected. Two witnesses can be enough if their machines
// did not reboot; see vouched.

// evidence is how certain it is that a registering broker has lost no records.
type evidence uint8

const (
	// incomplete means that the broker may have lost writes: it has no earlier registration, its machine may have
	// rebooted, or recovery found more damage than a killed process leaves.
	incomplete evidence = iota
	// likely means that no acknowledged record is lost unless the disk has also failed. A killed process is
	// indistinguishable from a remounted volume, and a torn write from corruption, so a single such replica is not trusted
	// to lead and make the other replicas truncate.
	likely
	// proven means that the process has not restarted, that it shut down cleanly, or that it flushes before every
	// acknowledgement and has truncated no log.
	proven
)

func evidenceOf(before *image.Broker, r *Registration) evidence {
	if before == nil {
		return incomplete
	}
	running := !r.Boot.IsZero() && r.Boot == before.Boot
	flushes := r.Flush == command.FlushAlways && before.Flush == image.Flush(command.FlushAlways)
	switch {
	case r.Incarnation == before.Incarnation, r.LeftIn == before.Epoch, flushes && !r.truncated():
		return proven
	case running && r.LeftIn == Truncated: // a killed process leaves at most an incomplete last batch
		return incomplete
	case running, flushes:
		return likely
	}
	return incomplete
}

// withoutStaleMarks returns p with its ISR members removed from Restarted, if it has a leader. Old metadata can still
// list an elected replica in Restarted. That entry is stale, because the other replicas have since
// followed its log.
func withoutStaleMarks(p *image.Partition) *image.Partition {
	if p.Leader == kafka.NoBroker || len(common(p.Restarted, p.ISR)) == 0 {
		return p
	}
	next := *p
	next.Restarted = except(p.Restarted, p.ISR)
	return &next
}

// withdraw returns a copy of p that does not rely on s.doubtful, a broker that may have lost records. If its log is
// likely complete, the broker is added to Restarted. Otherwise it is removed from the ISR and the eligible replicas,
// which may leave both empty. withdraw returns p itself if p does not rely on the broker, or has no other witness.
func (s *situation) withdraw(p *image.Partition) *image.Partition {
	id := s.doubtful
	if id == kafka.NoBroker || len(p.Replicas) == 1 {
		return p
	}
	witnesses, marked := s.witnesses(p), slices.Contains(p.Restarted, id)
	if s.truncated { // the broker may have lost even flushed records
		witnesses = union(witnesses, p.ISR, p.Eligible)
	}
	switch {
	case !p.CountsOn(id) && !slices.Contains(witnesses, id), slices.Equal(witnesses, []kafka.BrokerID{id}):
		return p
	case s.evidence == likely:
		next := *p
		next.Restarted = union(common(p.Restarted, witnesses), []kafka.BrokerID{id})
		return &next
	case !p.CountsOn(id) && !marked:
		return p
	}
	next := without(p, id)
	next.Restarted = besides(p.Restarted, id)
	return next
}

// witnessesAfter returns the witnesses to store with a partition change. before is the partition's current state, and p
// is that state after withdraw.
func (s *situation) witnessesAfter(before, p *image.Partition) []kafka.BrokerID {
	witnesses := s.witnesses(before)
	switch {
	case p != before && s.truncated, vouched(p, p.Restarted):
		return union(witnesses, before.ISR, before.Eligible)
	case s.evidence == likely && slices.Contains(p.Restarted, s.doubtful), p != before && s.hasDirectory(p):
		// A follower becomes a witness even if the leader has flushed everything. The leader may still return with a
		// truncated log, and nothing else would show that this follower must be compared with it.
		return union(witnesses, []kafka.BrokerID{s.doubtful})
	}
	return witnesses
}

// hasDirectory reports whether the doubtful broker still has the log directory of its replica. Otherwise it could never
// report its log end.
func (s *situation) hasDirectory(p *image.Partition) bool {
	broker, known := s.Broker(s.doubtful)
	return known && broker.Serves(p.Directory(s.doubtful))
}

// vouched reports whether it is safe to elect the replica with the longest log among restarted. One of them must be in
// sync or eligible, so that no committed record is lost if the processes were merely killed. A second is required in
// case the first one's volume has dropped writes.
func vouched(p *image.Partition, restarted []kafka.BrokerID) bool {
	return len(restarted) > 1 && slices.ContainsFunc(restarted, p.CountsOn)
}

// common returns the replicas that are in both lists, in the order of the first; nil if there are none.
func common(replicas, others []kafka.BrokerID) (both []kafka.BrokerID) {
	for _, id := range replicas {
		if slices.Contains(others, id) {
			both = append(both, id)
		}
	}
	return both
}

// witnesses returns a set of replicas of which at least one has every committed record.
func (s *situation) witnesses(p *image.Partition) []kafka.BrokerID {
	switch {
	case len(p.Witnesses) > 0 && p.Leader == kafka.NoBroker:
		return p.Witnesses
	case len(p.Witnesses) > 0 && !s.sessions.heardSince(p.Leader, p.Unheard):
		// The leader may not have applied the change that set the witnesses yet.
		return union(p.Witnesses, p.ISR, p.Eligible)
	case s.waitsForDisk(p):
		return []kafka.BrokerID{p.Leader}
	}
	return union(p.ISR, p.Eligible)
}

// waitsForDisk reports whether a partition's leader flushes before it acknowledges because the whole ISR is in one
// failure domain. It is false if the leader's policy is command.FlushNever.
func (s *situation) waitsForDisk(p *image.Partition) bool {
	leader, known := s.Broker(p.Leader)
	if !known || command.Flush(leader.Flush) == command.FlushNever {
		return false
	}
	return s.InOneFailureDomain(append([]kafka.BrokerID{leader.ID}, p.ISR...))
}
