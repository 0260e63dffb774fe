package metastore

import (
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/thresholds"
)

// tuning holds the thresholds for snapshots and log truncation. Tests use much lower ones.
type tuning struct {
	// snapshotAfter is the minimum weight (raftlog.Log.Weight) of the entries since the last snapshot that triggers a new
	// one. The weight must also reach the snapshot's size, capped at maxSnapshotAfter, so that a few changes do not
	// rewrite a large state.
	snapshotAfter    uint64
	snapshotInterval time.Duration // raft checks the threshold after one to two times this interval
	// trailing is the minimum weight of the entries kept after a snapshot, for lagging nodes. At least the snapshot
	// threshold is kept, so that a node that receives a snapshot still finds the entries written meanwhile.
	trailing uint64
}

const (
	// maxSnapshotAfter caps the snapshot threshold, which otherwise grows with the snapshot's size. It limits the log that
	// a node reads at startup to about a second's work.
	maxSnapshotAfter = 64 << 20
)

// defaultTuning returns the default thresholds. With commands of a few hundred bytes, about 8,192 trigger a snapshot,
// and 10,240 are kept.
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

// watchLog periodically converts the size thresholds in s.tuning to raft's snapshot settings, until the store stops.
// Raft's own thresholds count entries, whose sizes vary widely.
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
