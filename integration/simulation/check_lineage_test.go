//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// sameLineage checks that in-sync replicas, and the bucket, agree on the leader epoch of each committed offset. A
// replica that is wrong about that has other records, or will let another replica keep them.
func sameLineage(a *actor) {
	compared := perPartition[kafka.LeaderEpoch]{} // the last epoch whose leader was compared with the bucket
	a.every(a.session, func(a *actor) {
		// A comparison that has waited for a lock is not of one instant, so a new sample must confirm its result.
		const confirmations = 3
		for attempt := 0; ; attempt++ {
			waited, err := a.compareLineages(compared)
			if err == nil {
				return
			}
			if !waited || attempt == confirmations {
				a.failf("%v", err)
			}
		}
	})
}

// compareLineages takes a sample, and compares its partitions until one differs or has made it wait.
func (a *actor) compareLineages(compared perPartition[kafka.LeaderEpoch]) (waited bool, err error) {
	sleepAlone(time.Millisecond)
	s, begun := a.sample(), time.Now()
	if s == nil {
		return false, nil
	}
	for _, p := range s.partitions {
		leader, led := p.leader()
		if !led || leader.on.frozen() {
			continue
		}
		for _, r := range p.replicas {
			if err == nil && slices.Contains(p.ISR, r.broker()) && !r.on.frozen() {
				err = errors.Join(a.compareLineage(p.placed, leader, r), a.compareUnlisted(p.placed, leader, r),
					a.compareUnlisted(p.placed, r, leader))
			}
		}
		if last := compared.of(p.placed); err == nil && *last != p.Epoch && a.seesBucket(leader.process, p.id) {
			if err = a.compareRemoteLineage(p.placed, leader); err == nil {
				*last = p.Epoch
			}
		}
		waited = !time.Now().Equal(begun)
		if err != nil {
			return waited, fmt.Errorf("%v: %w", p.placed, err)
		}
		if waited {
			break
		}
	}
	return waited, nil
}

// compareUnlisted takes the epochs that a replica has yet to read from the bucket from its own batches, and compares
// them with those of another replica.
func (a *actor) compareUnlisted(p placed, r, other seenReplica) error {
	from := max(r.LocalStart, r.LogStart, other.lineageStart(), other.LogStart)
	to := min(r.lineageStart(), r.HighWatermark, other.HighWatermark)
	data, _ := r.Batches(from, to) // its disk may be failing; replicasAgree reads all batches at the end
	for batch, rest, err := record.Next(data); err == nil; batch, rest, err = record.Next(rest) {
		if at := batch.LastOffset(); at < to && other.EpochAt(at) != batch.LeaderEpoch() &&
			!a.excuse("link-compacted-epoch", p.topic == linkedTable) {
			return fmt.Errorf("the epoch of offset %d differs: %v has %v, and %v has %v", at, r, batch, other, other.Epochs())
		}
	}
	return nil
}

// lineageStart returns the first local offset whose leader epoch the replica lists. After its log start offset has
// moved back, it reads the earlier ones from the bucket. awaitWhole requires that this ends.
func (r seenReplica) lineageStart() int64 {
	if !r.AwaitsEpochs() {
		return r.LocalStart
	}
	if epochs := r.Epochs(); len(epochs) > 0 {
		return max(r.LocalStart, epochs[0].StartOffset)
	}
	return r.End
}

// firstKept returns the first offset, at or above the given one, that compaction has left in a batch.
func (r seenReplica) firstKept(offset int64) int64 {
	data, err := r.Batches(offset, r.End)
	first, _, invalid := record.Next(data)
	if err != nil || invalid != nil {
		return offset
	}
	return max(offset, first.BaseOffset())
}

// compareLineage allows one difference in a link's copy. Two leaders may copy the start of an epoch before and after
// the source has removed it, and the later one cannot know the epoch of the removed offsets.
func (a *actor) compareLineage(p placed, leader, r seenReplica) error {
	from, to := max(leader.lineageStart(), r.lineageStart()), min(leader.HighWatermark, r.End)
	for _, entry := range slices.Concat(leader.Epochs(), r.Epochs()) {
		if at := max(entry.StartOffset, from); at < to && leader.EpochAt(at) != r.EpochAt(at) {
			older := r
			if leader.EpochAt(at) < r.EpochAt(at) {
				older = leader
			}
			kept := older.firstKept(at)
			removed := kept >= to || leader.EpochAt(kept) == r.EpochAt(kept)
			if a.excuse("link-compacted-epoch", removed && p.topic == linkedTable) ||
				a.excuse("link-gap-differs", removed && kept <= a.deletedAtSource(p)) {
				continue
			}
			return fmt.Errorf("the epoch of offset %d differs: %v has %v, and %v has %v", at, leader, leader.Epochs(), r,
				r.Epochs())
		}
	}
	return nil
}

// compareRemoteLineage compares a leader with the newest remote batches, of which it also has a local copy.
func (a *actor) compareRemoteLineage(p placed, leader seenReplica) error {
	if p.Tier == nil || p.Tier.End <= leader.LocalStart {
		return nil
	}
	remote, err := a.readRemote(leader.process, p.id, p.Tier.End-1)
	if err != nil {
		return err
	}
	for _, batch := range remote.batches {
		at := batch.LastOffset()
		if at >= leader.lineageStart() && at < leader.End && leader.EpochAt(at) != batch.LeaderEpoch() {
			return fmt.Errorf("the bucket has offset %d in epoch %d, and %v has the epochs %v", at, batch.LeaderEpoch(),
				leader, leader.Epochs())
		}
	}
	return nil
}
