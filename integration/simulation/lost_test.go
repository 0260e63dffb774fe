//go:build integration

package simulation

import (
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	product "github.com/firnlog/firn/node"
)

// loss is a range of offsets whose committed records a partition was allowed to lose. When it is permitted, the range
// starts at the first offset that neither the bucket nor the next leader is certain to have. Once that leader is seen,
// it starts at the first offset that the leader really lacks. loss_test.go says when a loss is permitted.
type loss struct {
	from int64
	to   int64 // the end of the gap that follows the loss, or of the offsets of returnTo; otherwise 0

	// skipsOffsets promises that no new record gets the offset of a lost one.
	skipsOffsets bool
	// fromBucket says that only uploaded records are left. Their transactions were decided, and keep their outcomes.
	fromBucket bool
	// atPoint says that the partition is back as it was at a restore point.
	atPoint bool

	epoch    kafka.LeaderEpoch // the last one before the loss
	next     kafka.LeaderEpoch // the first later one with a leader; 0 until then
	measured bool              // the log of that leader has been seen, or cannot be trusted
	// convertedIn is the leader epoch without a leader in which the election has converted the backup, or 0. Only its
	// markers have that epoch, and they have the offsets of lost records.
	convertedIn kafka.LeaderEpoch

	ends      []timedOffset // of the log before the loss
	permitted time.Time
	settled   time.Time // when a later leader had replaced all earlier ones; zero until then
}

type timedOffset struct {
	offset int64
	at     time.Time
}

// anyOffset stands for the offset of a record that is not known.
const anyOffset = math.MaxInt64

func (l *loss) covers(offset int64) bool {
	return offset >= l.from && (l.to == 0 || offset < l.to || offset == anyOffset)
}

// follows reports whether the loss may have happened after a time.
func (l *loss) follows(at time.Time) bool { return l.settled.IsZero() || !at.After(l.settled) }

// since returns a time before which only records below the range were acknowledged.
func (l *loss) since() (at time.Time) {
	for _, end := range l.ends {
		if end.offset <= l.from {
			at = end.at
		}
	}
	return at
}

// overlaps reports whether the loss may have taken what a request has written. responded is zero without a response.
func (l *loss) overlaps(asked, responded time.Time) bool {
	return l.follows(asked) && (responded.IsZero() || !responded.Before(l.since()))
}

func (h *history) anyLoss(matches func(*loss) bool) bool {
	return slices.ContainsFunc(h.losses, matches)
}

// lost reports whether a record that was committed at a time was allowed to be lost afterwards.
func (h *history) lost(offset int64, at time.Time) bool {
	return h.anyLoss(func(l *loss) bool { return l.covers(offset) && l.follows(at) })
}

// inLostRange is lost for any time.
func (h *history) inLostRange(offset int64) bool { return h.lost(offset, time.Time{}) }

// mayReuse reports whether an offset that a client has seen at a time was allowed to be given to another record.
func (h *history) mayReuse(offset int64, seen time.Time) bool {
	return h.anyLoss(func(l *loss) bool { return !l.skipsOffsets && l.covers(offset) && l.follows(seen) })
}

// lostKey reports whether a key was allowed to lose a record, or a record's marker, after a time. Compaction may have
// removed the key's earlier records in favor of that one.
func (h *history) lostKey(key string, after time.Time) bool {
	return h.anyLoss(func(l *loss) bool {
		return l.follows(after) && slices.ContainsFunc(h.byKey[key], func(w *write) bool {
			return w.rejected == nil && l.follows(w.sent()) &&
				(w.highest < 0 || w.highest >= l.from || w.transaction != nil && w.transaction.excused())
		})
	})
}

// coordinatorLost tests the losses of the partition of an internal topic that has a group or a transactional id.
// It needs mu.
func (m *model) coordinatorLost(topic, key string, matches func(*loss) bool) bool {
	all, counts := m.historiesOf(topic), map[kafka.TopicID]int32{}
	for _, h := range all {
		counts[h.id.ID]++
	}
	return slices.ContainsFunc(all, func(h *history) bool {
		return h.id.Partition == partitionOfKey(key, counts[h.id.ID]) && h.anyLoss(matches)
	})
}

// lostState reports whether a coordinator was allowed to lose what it had stored for a key at a time. It needs mu.
func (m *model) lostState(topic, key string, at time.Time) bool {
	return m.coordinatorLost(topic, key, func(l *loss) bool { return l.follows(at) })
}

// partitionOfKey is Kafka's hash of an ASCII group or transactional id.
func partitionOfKey(key string, partitions int32) int32 {
	var hash int32
	for _, c := range key {
		hash = 31*hash + c
	}
	return max(hash, -hash) % partitions
}

// mayHaveLost reports whether a partition has ever been allowed to lose committed records.
func (s *simulation) mayHaveLost(id kafka.TopicIDPartition) bool {
	return s.hadLoss(id, func(*loss) bool { return true })
}

// hadLoss is anyLoss for a caller that does not hold the model's mutex.
func (s *simulation) hadLoss(id kafka.TopicIDPartition, matches func(*loss) bool) bool {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	h := s.model.historyByID[id]
	return h != nil && h.anyLoss(matches)
}

// addLoss needs the model's mutex.
func (h *history) addLoss(l *loss) {
	l.ends, l.permitted = slices.Clone(h.ends), time.Now()
	h.losses = append(h.losses, l)
}

// cut is how a partition continues after a restore or a quorum recovery.
type cut struct {
	end          int64 // every record from this offset on is gone
	skipsOffsets bool  // as in loss: the topic is tiered and not linked, without --reuse-offsets
	fromBucket   bool  // as in loss: no log has survived
	atPoint      bool  // as in loss
}

// cutAt tells the model that a partition has been cut. Call it while no node runs. It needs the model's mutex.
func (h *history) cutAt(c cut) {
	now := time.Now()
	h.addLoss(&loss{from: c.end, skipsOffsets: c.skipsOffsets, fromBucket: c.fromBucket, atPoint: c.atPoint})
	for _, l := range h.losses {
		l.measured = true
		if l.settled.IsZero() && l.epoch != math.MaxInt32 { // the source of a link may lose more
			l.settled = now
		}
	}
	for _, f := range h.factsIn(c.end, anyOffset) {
		h.former[f.offset] = append(h.former[f.offset], f)
	}
	h.forgetFrom(c.end)
	h.mayHaveGap = h.mayHaveGap || c.skipsOffsets
	h.removable, h.deletedUpTo = min(h.removable, c.end), min(h.deletedUpTo, c.end)
	h.highestEnd = min(h.highestEnd, c.end)
	h.ends = slices.DeleteFunc(h.ends, func(end timedOffset) bool { return end.offset > c.end })
	h.divergeAt(c.end)
	clear(h.intact)
	for i := range h.elections {
		h.elections[i].StartOffset = min(h.elections[i].StartOffset, c.end)
	}
}

// returnTo tells the model that a restore takes the records below end from a restore point of a leader epoch. If a
// later loss has let new records reuse those offsets, the earlier records replace those that were not uploaded. Call
// it before cutAt. It needs the model's mutex.
func (h *history) returnTo(epoch kafka.LeaderEpoch, end int64) {
	from := end
	for _, l := range h.losses {
		if !l.skipsOffsets && epoch <= l.epoch {
			from = min(from, l.from)
		}
	}
	if tier := h.spec.Tier; tier != nil && tier.Segments > 0 {
		from = max(from, tier.End)
	}
	if from < end {
		h.addLoss(&loss{from: from, to: end, fromBucket: true, atPoint: true})
	}
}

// divergeAt notes that the log may have other records from an offset on than it had.
func (h *history) divergeAt(offset int64) {
	h.committed = min(h.committed, offset)
	for id, end := range h.intact {
		h.intact[id] = min(end, offset)
	}
}

// followElection makes the new leader the one that shows what the losses since the last election have taken.
func (h *history) followElection() {
	for _, l := range h.losses {
		if !l.measured && l.next == 0 && l.epoch < h.spec.Epoch {
			l.next, l.measured = h.spec.Epoch, h.linked || h.corrupt[h.spec.Leader]
			h.divergeAt(l.from)
		}
	}
	h.elections = append(h.elections, epochs.Start{Epoch: h.spec.Epoch, StartOffset: h.committed})
}

// awaitsMeasurement reports whether the leader's log shows what a loss has taken. A damaged replica that may still be
// elected could take more.
func (h *history) awaitsMeasurement() bool {
	holders := slices.Concat(h.spec.ISR, h.spec.Eligible, h.spec.Witnesses, h.spec.Restarted)
	return h.anyLoss(func(l *loss) bool { return !l.measured && l.next != 0 && l.next == h.spec.Epoch }) &&
		!slices.ContainsFunc(holders, func(id kafka.BrokerID) bool { return h.damaged[id] != nil })
}

// measure narrows the losses before an election, given the leader epochs in the log of its leader. That log is a prefix
// of the log of its previous epoch. So it lacks the records from its own start on, and those of the epochs in between.
func (h *history) measure(elected kafka.LeaderEpoch, starts epochs.History) {
	at := slices.IndexFunc(starts, func(e epochs.Start) bool { return e.Epoch == elected })
	if at < 0 {
		return
	}
	var lacks int64 // without a previous epoch, the start may have moved with the log start offset
	if at > 0 {
		lacks = starts[at].StartOffset
		for _, e := range h.elections {
			if e.Epoch > starts[at-1].Epoch && e.Epoch < elected {
				lacks = min(lacks, e.StartOffset)
			}
		}
	}
	for _, l := range h.losses {
		if !l.measured && l.next == elected {
			// An earlier leader may have followed the loss unseen: that of the last upload of a deleted topic.
			first := slices.IndexFunc(starts, func(e epochs.Start) bool {
				return e.Epoch > l.epoch || l.convertedIn > 0 && e.Epoch == l.convertedIn
			})
			l.from, l.measured = max(l.from, min(lacks, starts[first].StartOffset)), true
		}
	}
	for i, e := range h.elections {
		if e.Epoch == elected {
			h.elections[i].StartOffset = max(e.StartOffset, lacks)
		}
	}
}

// measureLosses may wait for the lock of a log, so it is not part of a sample.
func (a *actor) measureLosses() {
	m := &a.model
	for _, h := range m.unmeasured() {
		m.mu.Lock()
		spec := h.spec
		m.mu.Unlock()
		if spec.Leader == kafka.NoBroker {
			continue
		}
		n := a.nodeOf(spec.Leader)
		process := n.serving()
		if process == nil || n.frozen() {
			continue
		}
		if r, found := product.Inspect(process).Replica(h.id); found && r.Err == nil && r.LeaderEpoch == spec.Epoch {
			epochs := r.Epochs()
			m.mu.Lock()
			h.measure(spec.Epoch, epochs)
			m.mu.Unlock()
			a.tracef("%v continues with the epochs %v", h.name, epochs)
			a.reach(lossMeasured, 1)
		}
	}
}

func (m *model) unmeasured() []*history {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(m.histories), func(h *history) bool { return !h.awaitsMeasurement() })
}
