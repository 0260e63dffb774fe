package rewrite

import (
	"cmp"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// checkpointsNeeded is how many checkpoints must include a compaction pass before a later pass may rely on it. As in
// garbage collection, it is two, so that one may be damaged.
const checkpointsNeeded = 2

// restorable tracks how far each remote log would be compacted after a restore. It is kept only in memory, and is
// rebuilt by the next checkpoints after a restart.
type restorable struct {
	mu      sync.Mutex // guards the fields below
	logs    map[kafka.TopicIDPartition]*restorableLog
	pruneAt int // len(logs) at which entries of deleted partitions are removed
}

type restorableLog struct {
	offset int64  // compacted offset that checkpointsNeeded checkpoints include
	next   int64  // pending value of offset, which takes effect once checkpointsNeeded checkpoints reach index
	index  uint64 // metadata log index that the checkpoints must reach
}

// CleanedInRestore returns the offset up to which the log would be compacted after a restore, given that it is now
// compacted up to cleaned. A restore combines a checkpoint's segments with newer ones from the bucket. Removing a
// tombstone from a newer segment too early would resurrect the value that a checkpointed segment still holds.
func (l *Log) CleanedInRestore(cleaned int64) (int64, error) {
	checkpoints, err := l.options.Checkpoints()
	if err != nil {
		return 0, err
	}
	r := &l.restorable
	r.mu.Lock()
	defer r.mu.Unlock()
	log := r.log(l)
	log.reach(reached(checkpoints))
	if log.next == log.offset && cleaned > log.offset { // only once per pass, as the garbage list may be long
		uncollected, err := l.options.Uncollected()
		if err != nil {
			return 0, err
		}
		log.await(cleaned, uncollected)
		log.reach(reached(checkpoints))
	}
	return min(cleaned, log.offset), nil
}

// await records that the log is compacted up to cleaned. The replaced segments became garbage no later than metadata
// log index uncollected, so checkpoints that have reached that index list the new segments.
func (s *restorableLog) await(cleaned int64, uncollected uint64) {
	s.next, s.index = cleaned, uncollected
}

// reach records that checkpointsNeeded checkpoints have reached a metadata log index, and advances s.offset if it was
// waiting for that.
func (s *restorableLog) reach(index uint64) {
	if s.index <= index {
		s.offset = s.next
	}
}

// log returns the entry for l, creating it if necessary. The caller must hold mu.
func (r *restorable) log(l *Log) *restorableLog {
	found := r.logs[l.tp]
	if found != nil {
		return found
	}
	if len(r.logs) >= r.pruneAt {
		img := l.options.Metadata.Image()
		for tp := range r.logs {
			if _, there := img.PartitionByID(tp); !there {
				delete(r.logs, tp)
			}
		}
		r.pruneAt = 2*len(r.logs) + 16
	}
	found = &restorableLog{}
	r.logs[l.tp] = found
	return found
}

// reached returns the highest metadata log index that checkpointsNeeded checkpoints cover, or 0 if there are too few.
func reached(checkpoints []command.CheckpointID) uint64 {
	if len(checkpoints) < checkpointsNeeded {
		return 0
	}
	newest := slices.SortedFunc(slices.Values(checkpoints), func(a, b command.CheckpointID) int {
		return cmp.Compare(b.Index, a.Index)
	})
	return newest[checkpointsNeeded-1].Index
}
