package metastore

import (
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/thresholds"
)

// tuning is when the log is cut. Tests cut it much more often.
type tuning struct {
	// snapshotAfter is how heavy the log behind a snapshot must be at least before there is another (raftlog.Log.Weight).
	// It must also be as heavy as the snapshot, up to maxSnapshotAfter: a large state is not written again for a few
	// changes.
	snapshotAfter    uint64
	snapshotInterval time.Duration // how often that is looked at, at least; twice as long at most
	// trailing is how heavy the part of the log must be that stays behind a snapshot, for nodes that lag. It must also be
	// as heavy as what makes the next snapshot due: a node that is sent one has to find what was written meanwhile.
	trailing uint64
}

const (
	// maxSnapshotAfter bounds the log that a start has to read: about a second's work.
	maxSnapshotAfter = 64 << 20
)

// defaultTuning is for commands of a few hundred bytes: 8 192 make a snapshot due, and 10 240 stay.
func defaultTuning() tuning {
	return tuning{snapshotAfter: 6 << 20, snapshotInterval: 2 * time.Minute, trailing: 8 << 20}
}

// tuningOf returns the given thresholds, or the defaults if they are zero.
func tuningOf(given thresholds.Snapshots) tuning {
	if given == (thresholds.Snapshots{}) {
		return defaultTuning()
	}
	return tuning{snapshotAfter: given.After, snapshotInterval: given.Interval, trailing: given.Trailing}
}

// watchLog tells raft when a snapshot is due, until the store stops. Raft itself counts entries, and one that changes a
// setting is not one that creates a thousand topics.
func (s *Store) watchLog(quorum *raft.Raft) {
	for {
		if err := s.tuneSnapshots(quorum); err != nil {
			s.options.Logger.Warn("failed to update the limits of the raft log", "err", err)
		}
		select {
		case <-time.After(s.tuning.snapshotInterval / 2):
		case <-s.stopping:
			return
		}
	}
}

func (s *Store) tuneSnapshots(quorum *raft.Raft) error {
	snapshots, err := s.snapshots.List()
	if err != nil {
		return err
	}
	index, size := uint64(0), uint64(0)
	if len(snapshots) > 0 {
		index, size = snapshots[0].Index, uint64(snapshots[0].Size)
	}
	due := max(s.tuning.snapshotAfter, min(size, maxSnapshotAfter))
	config := quorum.ReloadableConfig()
	config.TrailingLogs = s.log.Newest(max(s.tuning.trailing, min(size, maxSnapshotAfter)))
	config.SnapshotThreshold = math.MaxUint64
	if s.log.Weight(index) >= due {
		config.SnapshotThreshold = 1
	}
	return quorum.ReloadConfig(config)
}
