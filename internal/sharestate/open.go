package sharestate

import (
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// maxLineage is how many epochs a state remembers. More than one matters only after several unclean elections.
const maxLineage = 4

// EpochStart is an epochs.Start with the field names that Gob sends between nodes in a State.
type EpochStart struct {
	Epoch  kafka.LeaderEpoch
	Offset int64
}

// Log describes the log of a leader that opens a state.
type Log struct {
	End    int64
	Epochs []EpochStart // ascending; without any, a state is only cut at End
	// Attached says that the epochs are those of a read replica's source. The replica's leader epoch is at least that of
	// every record that it serves, but its own elections leave no trace in the log.
	Attached bool
	// Linked says that the epochs are those of a link's source, which may start more while the leader stays the same.
	Linked bool
}

// Open hands the state to a leader, which fences earlier ones. It cuts the state where the leader's log differs from
// the one that the state refers to. For the leader that has opened it already, nothing changes.
func (s State) Open(leaderEpoch kafka.LeaderEpoch, log Log) (State, error) {
	switch {
	case leaderEpoch < s.LeaderEpoch:
		return s, kafka.FencedLeaderEpoch
	case leaderEpoch == s.LeaderEpoch && len(s.Lineage) > 0:
		return s, nil
	}
	s = s.Cut(s.divergence(log))
	if !log.Attached || len(log.Epochs) > 0 { // a read replica may not have read them yet
		s.Lineage = slices.Clone(log.Recent().Epochs)
	}
	s.LeaderEpoch = leaderEpoch
	own := leaderEpoch
	if log.Linked || log.Attached { // the leader's epoch leaves no trace, and the source may use its number
		own = kafka.NoLeaderEpoch
	}
	if n := len(s.Lineage); n == 0 || s.Lineage[n-1].Epoch < own {
		s.Lineage = append(s.Lineage, EpochStart{own, log.End})
	}
	return s, nil
}

// Reattach prepares a state for a topic that was detached and attached again, which restarts its leader epochs.
func (s State) Reattach(leaderEpoch kafka.LeaderEpoch, log Log) State {
	s = s.Cut(s.divergence(log))
	s.LeaderEpoch, s.Lineage = leaderEpoch, nil
	return s
}

// Recent returns the log with only the epochs that a state remembers.
func (l Log) Recent() Log {
	l.Epochs = l.Epochs[max(len(l.Epochs)-maxLineage, 0):]
	return l
}

// divergence returns the first offset at which a log may have other records than the state's log had (KIP-279).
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

// restoredAt returns where the source of an attached log was restored since the state was opened, or else its end. The
// state's leader epoch does not show that if the replica was restored too: it is then as high as the source's.
func (s State) restoredAt(log Log) int64 {
	known := s.Lineage
	if n := len(known); n > 1 && known[n-1].Epoch == s.LeaderEpoch && !log.has(known[n-1]) {
		known = known[:n-1] // earlier releases add the replica's own epoch
	}
	if len(known) == 0 {
		return log.End
	}
	before := known[len(known)-1]
	for _, next := range log.Epochs {
		if before.Epoch == kafka.NoLeaderEpoch && next.Offset < before.Offset { // it is older than the state
			continue
		}
		if epochs.FollowsRestore(before.Epoch, next.Epoch) {
			return next.Offset
		}
		before.Epoch = max(before.Epoch, next.Epoch)
	}
	return log.End
}

// has reports whether the log has an epoch with that start. The first epoch starts at the log start offset.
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
