package sharestate

import (
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// maxLineage is the number of a log's most recent leader epochs that are copied into State.Lineage. More than one
// matters only after several unclean elections.
const maxLineage = 4

// EpochStart is a leader epoch and its first offset. It duplicates epochs.Start because nodes exchange a State with
// gob, which depends on these field names.
type EpochStart struct {
	Epoch  kafka.LeaderEpoch
	Offset int64
}

// Log describes a partition leader's log, with which State.Open compares the stored state to detect divergence.
type Log struct {
	End    int64
	Epochs []EpochStart // ascending; if empty, Open only truncates the state at End
	// Attached is true on a read replica, where Epochs come from the source cluster. The read replica's own leader epoch
	// is at least as high as the epoch of every record that it serves, but does not appear in the log.
	Attached bool
	// Linked is true if a link copies the log. Epochs then come from the source cluster, and new ones may appear
	// without a local change of leader.
	Linked bool
}

// Open assigns the state to a partition leader, and fences earlier leaders. It truncates the state where the leader's
// log diverges from the log that the state describes. A repeated call by the same leader changes nothing.
func (s State) Open(leaderEpoch kafka.LeaderEpoch, log Log) (State, error) {
	switch {
	case leaderEpoch < s.LeaderEpoch:
		return s, kafka.FencedLeaderEpoch
	case leaderEpoch == s.LeaderEpoch && len(s.Lineage) > 0:
		return s, nil
	}
	s = s.Cut(s.divergence(log))
	if !log.Attached || len(log.Epochs) > 0 { // a read replica may not have loaded its source's epochs yet
		s.Lineage = slices.Clone(log.Recent().Epochs)
	}
	s.LeaderEpoch = leaderEpoch
	own := leaderEpoch
	// On a link or read replica, the log contains the source cluster's epochs. Do not record the local leader epoch,
	// because the source may use the same number.
	if log.Linked || log.Attached {
		own = kafka.NoLeaderEpoch
	}
	if n := len(s.Lineage); n == 0 || s.Lineage[n-1].Epoch < own {
		s.Lineage = append(s.Lineage, EpochStart{own, log.End})
	}
	return s, nil
}

// Reattach returns the state for a topic that a read replica has detached and attached again, which restarts the
// topic's leader epochs. It truncates the state where log diverges, adopts leaderEpoch even if it is lower, and clears
// Lineage.
func (s State) Reattach(leaderEpoch kafka.LeaderEpoch, log Log) State {
	s = s.Cut(s.divergence(log))
	s.LeaderEpoch, s.Lineage = leaderEpoch, nil
	return s
}

// Recent returns l with only its last few leader epochs, as many as Open copies into State.Lineage.
func (l Log) Recent() Log {
	l.Epochs = l.Epochs[max(len(l.Epochs)-maxLineage, 0):]
	return l
}

// divergence returns the first offset at which log may differ from the log for which the state was recorded (KIP-279).
func (s State) divergence(log Log) int64 {
	if s.LeaderEpoch <= kafka.NoLeaderEpoch {
		return log.End
	}
	history := historyOf(log.Epochs)
	end := history.Clamp(s.LeaderEpoch, log.End)
	if log.Attached {
		return min(end, s.restoredAt(log))
	}
	return historyOf(s.Lineage).CommonEnd(history, end)
}

// restoredAt returns the offset at which a read replica's source cluster was restored since the last Open, or log.End
// if it was not. It compares log's epochs with Lineage instead of LeaderEpoch: if the read replica was restored too,
// LeaderEpoch is as high as the source's epochs and would hide the restore.
func (s State) restoredAt(log Log) int64 {
	known := s.Lineage
	if n := len(known); n > 1 && known[n-1].Epoch == s.LeaderEpoch && !log.has(known[n-1]) {
		known = known[:n-1] // ignore the read replica's own epoch, which earlier releases appended
	}
	if len(known) == 0 {
		return log.End
	}
	before := known[len(known)-1]
	for _, next := range log.Epochs {
		if before.Epoch == kafka.NoLeaderEpoch && next.Offset < before.Offset { // this epoch predates the state
			continue
		}
		if epochs.FollowsRestore(before.Epoch, next.Epoch) {
			return next.Offset
		}
		before.Epoch = max(before.Epoch, next.Epoch)
	}
	return log.End
}

// has reports whether l contains the given epoch with the given start offset. The log's first epoch also matches if it
// starts later, because its start advances with the log start offset.
func (l Log) has(start EpochStart) bool {
	return slices.Contains(l.Epochs, start) ||
		len(l.Epochs) > 0 && l.Epochs[0].Epoch == start.Epoch && l.Epochs[0].Offset > start.Offset
}

func historyOf(starts []EpochStart) epochs.History {
	history := make(epochs.History, len(starts))
	for i, start := range starts {
		history[i] = epochs.Start{Epoch: start.Epoch, StartOffset: start.Offset}
	}
	return history
}
