//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	broker "github.com/firnlog/firn/node"
)

// lossHistory says when docs/reference/guarantees.md allows a partition to lose committed records: after an unclean election,
// and when every replica that the partition counts on has lost them.
type lossHistory struct {
	losses       []*loss
	damaged      map[kafka.BrokerID]*damage // replicas that have lost something, until they are in sync again
	corrupt      map[kafka.BrokerID]bool    // replicas with damage that their brokers may notice at any later time
	flushed      map[kafka.BrokerID]int64   // as last sampled
	uncleanUntil time.Time                  // an operator's request for an unclean election may act until then
	unflushed    unflushedCommits

	// These fields are lower bounds, from samples.
	committed int64                    // the high watermark of the current log
	intact    map[kafka.BrokerID]int64 // the offset below which each replica has that log on its disk
	elections []epochs.Start           // the first offset at which each leader's log may differ from the one before

	ends       []timedOffset // when the log was last seen not to have passed each offset
	served     time.Time     // when a replica was last seen on a serving node
	linked     bool          // so its log has the leader epochs of the source, and follows its truncations
	mayHaveGap bool
	gaps       []gap
	comeback   *comeback // nil unless the only replica has lost its disk
	converted  int64     // the offsets that the coming election has from the backup; markers end them, at lost offsets

	convertedIn kafka.LeaderEpoch // as in loss, for the coming election

	undeletedUntil time.Time // DeleteRecords requests before this time may have been undone
}

// unflushedCommits follows the records that were committed without waiting for the leader's disk. A leader whose ISR
// has shrunk to itself can still lose them, until its flush completes.
type unflushedCommits struct {
	end     int64
	growing bool // at the previous sample
}

func (u *unflushedCommits) sample(highWatermark int64, leaderFlushesFirst bool) {
	if u.growing || !leaderFlushesFirst {
		u.end = highWatermark
	}
	u.growing = !leaderFlushesFirst
}

func TestOnlyRecordsCommittedBeforeTheISRShrankMayBeUnflushed(t *testing.T) {
	var u unflushedCommits
	for _, step := range []struct {
		highWatermark int64
		flushesFirst  bool
		want          int64
	}{{5, true, 0}, {10, false, 10}, {12, true, 12}, {20, true, 12}} {
		u.sample(step.highWatermark, step.flushesFirst)
		if u.end != step.want {
			t.Errorf("%+v: got %d", step, u.end)
		}
	}
}

// damage is the loss of one replica.
type damage struct {
	kind        lossKind
	durable     int64 // the replica still has the records below this offset
	brokerEpoch int64
	left        bool // the replica has left the ISR since
	// inSync are the replicas that were in the ISR then or have been since. They have got the records that it has lost.
	inSync []kafka.BrokerID
}

type lossKind int

const (
	lostUnflushed lossKind = iota // a power loss
	lostRemounted                 // the same without a reboot, which a broker cannot tell from a kill
	lostDisk                      // anything may be gone
)

// noteLoss tells the model that nodes lose data now. Call it before they crash. It returns those that may: a strict
// seed leaves out each node whose damage would permit a loss of committed records.
func (a *actor) noteLoss(kind lossKind, nodes ...*node) (harmed []*node) {
	a.sampleReplicas()
	for _, n := range nodes {
		if a.noteDamage(kind, n) {
			harmed = append(harmed, n)
		}
	}
	return harmed
}

func (a *actor) noteDamage(kind lossKind, n *node) bool {
	m, id := &a.model, n.brokerID()
	m.mu.Lock()
	defer m.mu.Unlock()
	held := slices.DeleteFunc(slices.Clone(m.histories), func(h *history) bool {
		return !slices.Contains(h.spec.Replicas, id) || a.strict && !h.needsLogs()
	})
	for _, h := range held {
		if d := h.damageOf(kind, n); a.strict && d != nil && !h.bears(id, d) {
			a.tracef("%v keeps its data, which %v needs", n, h.name)
			return false
		}
	}
	for _, h := range held {
		d := h.damageOf(kind, n)
		if d == nil {
			continue
		}
		h.damaged[id] = d
		if kind == lostDisk {
			delete(h.intact, id)
		}
		if from, lost := h.lostEverywhere(id); lost {
			h.permitLoss("all-copies-damaged", from, h.spec.Epoch)
			a.tracef("%v may lose the records from offset %d on", h.name, from)
			m.shortened[id] = m.shortened[id] || kind != lostDisk && len(h.spec.Replicas) == 1
		}
	}
	return true
}

// damageOf returns what a replica would lose now, or nil if it keeps all committed records.
func (h *history) damageOf(kind lossKind, n *node) *damage {
	m, id := h.model, n.brokerID()
	d := &damage{kind: kind, inSync: slices.Clone(h.spec.ISR)}
	if kind != lostDisk {
		seen := m.observed[n]
		if seen != nil && flushesBeforeCommit(seen.image, h.id, id) && h.flushed[id] >= h.unflushed.end {
			return nil
		}
		d.durable = h.flushed[id]
	}
	if earlier := h.damaged[id]; earlier != nil {
		d.durable = min(d.durable, earlier.durable)
	}
	if registered, ok := m.newest.Broker(id); ok {
		d.brokerEpoch = registered.Epoch
	}
	return d
}

// flushesBeforeCommit reports whether the flush policy has a replica keep all committed records in a power loss.
func flushesBeforeCommit(img *image.Image, partition kafka.TopicIDPartition, id kafka.BrokerID) bool {
	own, registered := img.Broker(id)
	spec, found := img.PartitionByID(partition)
	if !registered || !found || command.Flush(own.Flush) != command.FlushAlone {
		return registered && command.Flush(own.Flush) == command.FlushAlways
	}
	return spec.Leader == id && !slices.ContainsFunc(spec.ISR, func(member kafka.BrokerID) bool {
		other, ok := img.Broker(member)
		if ok && own.Rack == nil && other.Rack == nil {
			return false
		}
		return member != id && (!ok || own.Rack == nil || other.Rack == nil || *own.Rack != *other.Rack)
	})
}

// lostEverywhere reports whether the damage of a replica may have taken the last copy, and from which offset on.
func (h *history) lostEverywhere(last kafka.BrokerID) (from int64, lost bool) {
	holders := slices.Concat(h.spec.ISR, h.spec.Eligible)
	if len(holders) == 0 {
		holders = h.spec.Witnesses
	}
	if !slices.Contains(holders, last) && !slices.Contains(h.spec.Witnesses, last) {
		return 0, false
	}
	var remounted []int64 // what each such replica still has
	for _, id := range h.spec.Replicas {
		awaited := slices.Contains(holders, id) || slices.Contains(h.spec.Witnesses, id)
		if d := h.damaged[id]; d != nil && d.kind == lostRemounted && awaited {
			remounted = append(remounted, d.durable)
		}
	}
	slices.Sort(remounted)
	if len(remounted) >= 2 && slices.ContainsFunc(holders, h.isRemounted) {
		return remounted[1], true // two replicas that seem to have been killed do not wait for a third
	}
	for _, id := range holders {
		d := h.damaged[id]
		if d == nil {
			return 0, false
		}
		from = max(from, d.durable)
	}
	return from, true
}

func (h *history) isRemounted(id kafka.BrokerID) bool {
	return h.damaged[id] != nil && h.damaged[id].kind == lostRemounted
}

// mayBothLack reports whether a replica that has missed no commit was remounted, and one of some others may lack what
// it has lost: that one has lost writes too, or had just left the ISR.
func (h *history) mayBothLack(spec *image.Partition, id kafka.BrokerID, others []kafka.BrokerID) bool {
	return spec.CountsOn(id) && h.isRemounted(id) && slices.ContainsFunc(others, func(other kafka.BrokerID) bool {
		behind := !spec.CountsOn(other) && !slices.Contains(h.damaged[id].inSync, other)
		return other != id && (h.damaged[other] != nil || behind)
	})
}

// followComparison notices an election between two restarted replicas that may both lack records.
func (h *history) followComparison(before *image.Partition) {
	short := slices.DeleteFunc(slices.Clone(before.Restarted), func(id kafka.BrokerID) bool {
		return h.damaged[id] == nil && before.CountsOn(id)
	})
	if before.Leader != kafka.NoBroker || len(short) < 2 || !slices.Contains(short, h.spec.Leader) {
		return
	}
	for _, id := range short {
		if h.mayBothLack(before, id, short) {
			h.permitLoss("remounted-volume", h.damaged[id].durable, h.spec.Epoch-1)
		}
	}
}

// followRemoval notices a reassignment, or an ISR change that the leader had requested, that leaves only replicas that
// have lost power, before the controller knows of that. Unless its flush policy is os, their leader must flush first.
func (h *history) followRemoval(before *image.Partition) {
	leader, found := h.model.newest.Broker(h.spec.Leader)
	requested := h.spec.Epoch == before.Epoch && len(h.spec.Witnesses) == 0
	removed := func(id kafka.BrokerID) bool {
		follower, alive := h.model.newest.Alive(id)
		return !slices.Contains(h.spec.Replicas, id) || requested && alive && !follower.Unhealthy() && !h.spec.CountsOn(id)
	}
	endsEligibility := requested && len(h.spec.ISR) > len(before.ISR) && len(before.Eligible) > 0
	if !found || command.Flush(leader.Flush) != command.FlushNever ||
		!endsEligibility && !slices.ContainsFunc(before.ISR, removed) {
		return
	}
	if from, lost := h.lostEverywhere(h.spec.Leader); lost {
		h.permitLoss("unflushed-replacement", from, h.spec.Epoch)
	}
}

// permitLoss never permits the loss of records that a leader has uploaded.
func (h *history) permitLoss(exemption string, from int64, epoch kafka.LeaderEpoch) {
	if h.model.refuse != nil {
		h.model.refuse(fmt.Sprintf("%s lets %v lose records: %+v", exemption, h.name, *h.spec))
	}
	h.model.excuse(exemption, true)
	if tier := h.spec.Tier; tier != nil {
		from = max(from, tier.End-h.converted)
	}
	h.addLoss(&loss{from: from, epoch: epoch, convertedIn: h.convertedIn})
}

// noteCorruption tells the model that the files of a replica, named as its directory, are damaged.
func (s *simulation) noteCorruption(n *node, name string) {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, h := range s.model.histories {
		if h.name.String() == name {
			h.corrupt[n.brokerID()] = true
		}
	}
}

// keepsLog reports whether nothing but a new leader gives a replica a reason to discard committed records. The follower
// of a log with holes may fetch them again from its saved high watermark.
func (h *history) keepsLog(id kafka.BrokerID) bool {
	_, registered := h.model.newest.Broker(id)
	holes := !h.compacted.IsZero() || h.mayHaveGap ||
		slices.ContainsFunc(h.model.erasures, func(e *erasure) bool { return e.topic == h.id.ID })
	return registered && slices.Contains(h.spec.Replicas, id) && !h.corrupt[id] && !h.linked && !holes &&
		h.disabled.IsZero()
}

// allowUnclean tells the model that an operator is about to request an unclean election.
func (s *simulation) allowUnclean(topic string, partition int32, within time.Duration) {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, h := range s.model.historiesOf(topic) {
		if until := time.Now().Add(within); h.name.Partition == partition && until.After(h.uncleanUntil) {
			h.uncleanUntil = until
		}
	}
}

// followLeadership notices unclean elections, and damaged replicas that have recovered.
func (h *history) followLeadership(before *image.Partition) {
	m, spec := h.model, h.spec
	maps.DeleteFunc(h.intact, func(id kafka.BrokerID, _ int64) bool { return !h.keepsLog(id) })
	if before.Leader == kafka.NoBroker && len(before.Replicas) > 0 && spec.Tier != nil && h.awaitsBackup() {
		h.converted += max(spec.Tier.End-tierEnd(before), 0)
		h.convertedIn = before.Epoch
	}
	if leader := spec.Leader; leader != kafka.NoBroker && spec.Epoch > before.Epoch && len(before.Replicas) > 0 {
		clean := before.CountsOn(leader) && !slices.Contains(before.Restarted, leader) && h.damaged[leader] == nil &&
			spec.Epoch == before.Epoch+1 // no node reports elections while all of them are starting
		if !clean && (time.Now().Before(h.uncleanUntil) || h.inEffect(func(l limits) bool { return l.unclean })) {
			h.permitLoss("unclean-election", h.intact[leader], spec.Epoch-1)
		}
		h.followComparison(before)
	}
	if spec.Leader != kafka.NoBroker && (spec.Epoch != before.Epoch || len(before.Replicas) == 0) {
		h.followElection()
		h.converted, h.convertedIn = 0, 0
	}
	h.followRemoval(before)
	for id, d := range h.damaged {
		inSync := slices.Contains(spec.ISR, id)
		registered, ok := m.newest.Broker(id)
		if d.kind == lostDisk && before.Leader == id && !inSync && len(spec.Eligible) > 0 {
			// A leader serves the open files of a removed directory, so that the loss happens only now.
			if from, lost := h.lostEverywhere(spec.Eligible[0]); lost {
				h.permitLoss("all-copies-damaged", from, before.Epoch)
			}
		}
		d.left = d.left || !inSync
		d.inSync = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.inSync, spec.ISR))))
		// A leader can add a follower again that has lost power since its last fetch. Only a restart repairs that one.
		repaired := d.left && d.kind == lostDisk || ok && registered.Epoch != d.brokerEpoch
		if inSync && spec.Leader != kafka.NoBroker && repaired {
			delete(h.damaged, id)
		}
	}
}

func tierEnd(p *image.Partition) int64 {
	if p.Tier == nil {
		return 0
	}
	return p.Tier.End
}

// sampleLeadership notices replaced leaders that still lead, and losses that have settled.
// Brokers that are shutting down lead in the epochs of stopping.
func (h *history) sampleLeadership(replicas map[kafka.BrokerID]broker.Replica, stopping []kafka.LeaderEpoch) {
	oldest := h.spec.Epoch
	for _, epoch := range stopping {
		oldest = min(oldest, epoch)
	}
	for id, r := range replicas {
		if r.Err == nil {
			h.flushed[id], h.served = r.Flushed, time.Now()
		}
		if r.Leader == id {
			oldest = min(oldest, r.LeaderEpoch)
		}
		if r.Err == nil && r.Leader == id && h.spec.Leader == id {
			h.unflushed.sample(r.HighWatermark, flushesBeforeCommit(h.model.newest, h.id, id))
		}
	}
	h.noteLeaderOf(oldest)
	for _, l := range h.losses {
		if l.settled.IsZero() && h.spec.Leader != kafka.NoBroker && oldest > l.epoch {
			l.settled = time.Now()
		}
	}
}

// sampleProgress notes how far the log and its replicas had come, in a sample that was begun at a time.
func (h *history) sampleProgress(replicas map[kafka.BrokerID]broker.Replica, begun time.Time) {
	current := func(id kafka.BrokerID) bool {
		r, found := replicas[id]
		return found && r.Err == nil && r.LeaderEpoch == h.spec.Epoch && h.damaged[id] == nil
	}
	if !current(h.spec.Leader) {
		return
	}
	leader := replicas[h.spec.Leader]
	if last := len(h.ends) - 1; last >= 0 && h.ends[last].offset >= leader.End {
		h.ends[last].at = begun
	} else {
		h.ends = append(h.ends, timedOffset{leader.End, begun})
	}
	if h.linked {
		return
	}
	h.committed = leader.HighWatermark
	for _, id := range h.spec.ISR {
		if r := replicas[id]; current(id) && h.keepsLog(id) {
			h.intact[id] = min(h.committed, r.HighWatermark, r.Flushed)
		}
	}
}

// noteLeaderOf notes that a broker acts as the leader of an epoch.
func (h *history) noteLeaderOf(epoch kafka.LeaderEpoch) {
	const propagation = 20 * time.Millisecond // of metadata; no client completes two requests in less
	if epoch < h.spec.Epoch && time.Since(h.epochSince) > propagation {
		h.lastStale = time.Now()
	}
}
