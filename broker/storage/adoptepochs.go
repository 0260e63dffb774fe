package storage

import (
	"cmp"
	"slices"
	"sort"

	"github.com/firnlog/firn/internal/kafka"
)

// AdoptEpochs corrects the leader epochs from an offset to the log end by those of the leader, who knows where an epoch
// started whose first batches compaction has removed. Entries that contradict the batches are ignored. The first
// of those batches starts at firstBatch.
func (l *Log) AdoptEpochs(epoch kafka.LeaderEpoch, from, firstBatch int64, leaders []EpochEntry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkFollowing(epoch); err != nil {
		return err
	}
	if l.epochs.adopt(leaders, from, firstBatch, l.endOffset.Load()) {
		l.epochsStale = epochsAllStale // recovery cannot find them in the batches
		l.at.Load().request()
	}
	return nil
}

// adopt merges a leader's entries into those of the offsets [from, end), and reports whether anything has changed.
func (e *leaderEpochs) adopt(leaders []EpochEntry, from, firstBatch, end int64) bool {
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= from })
	if kept == len(e.entries) {
		return false // no epoch has started
	}
	candidates := slices.Clone(e.entries[kept:])
	for _, entry := range leaders {
		if entry.StartOffset < end {
			candidates = append(candidates, EpochEntry{Epoch: entry.Epoch, StartOffset: max(entry.StartOffset, from)})
		}
	}
	slices.SortFunc(candidates, func(a, b EpochEntry) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	merged := leaderEpochs{entries: e.entries[:kept]}
	for _, entry := range candidates {
		merged.assign(entry.Epoch, entry.StartOffset)
	}
	contradicted := func(own EpochEntry) bool { // an emptied log keeps an entry without a batch at its log start offset
		return own.StartOffset >= firstBatch && merged.at(own.StartOffset) != own.Epoch
	}
	if merged.latest() != e.latest() || slices.ContainsFunc(e.entries[kept:], contradicted) ||
		slices.Equal(merged.entries, e.entries) {
		return false
	}
	e.entries = merged.entries
	return true
}
