package sharestate

import (
	"slices"
	"sort"

	"github.com/firnlog/firn/internal/kafka"
)

// maxLineage is how many epochs a state remembers. More than one matters only after several unclean elections.
const maxLineage = 4

// EpochStart is the first offset of a leader epoch.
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
	s.LeaderEpoch, s.Lineage = leaderEpoch, slices.Clone(log.Recent().Epochs)
	own := leaderEpoch
	if log.Linked { // the leader's epoch leaves no trace, and the source may use its number for other records
		own = kafka.NoLeaderEpoch
	}
	if n := len(s.Lineage); n == 0 || s.Lineage[n-1].Epoch < own {
		s.Lineage = append(s.Lineage, EpochStart{own, log.End})
	}
	return s, nil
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
	end, _ := log.endOf(s.LeaderEpoch)
	if log.Attached {
		return end
	}
	for _, own := range slices.Backward(s.Lineage) {
		epochEnd, missing := log.endOf(own.Epoch)
		if end = min(end, epochEnd); !missing {
			break
		}
		end = min(end, own.Offset)
	}
	return end
}

// endOf returns where the epochs up to the given one end, and whether the log is known to have skipped that one.
func (l Log) endOf(epoch kafka.LeaderEpoch) (end int64, missing bool) {
	next := sort.Search(len(l.Epochs), func(i int) bool { return l.Epochs[i].Epoch > epoch })
	if end = l.End; next < len(l.Epochs) {
		end = min(end, l.Epochs[next].Offset)
	}
	return end, next > 0 && l.Epochs[next-1].Epoch != epoch
}
