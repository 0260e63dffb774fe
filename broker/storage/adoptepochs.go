package storage

import (
	"cmp"
	"errors"
	"slices"
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// AppendWithEpochs calls appendAll, which must append the fetched batches in records. It copies the start offsets of
// their epochs from the leader's epoch history, passed as leaders. If compaction has removed an epoch's first batches,
// only the leader knows its start offset. Recovery could not derive that offset from the batches, so it is written to
// the epoch file before the append. A history that contradicts the batches is ignored.
func (l *Log) AppendWithEpochs(epoch kafka.LeaderEpoch, records []byte, leaders epochs.History,
	appendAll func() error,
) error {
	first, _, err := record.Next(records)
	if err != nil || len(leaders) == 0 {
		return appendAll()
	}
	from := l.EndOffset()
	if l.announceEpochs(epoch, records, leaders) {
		err = l.Flush()
	}
	if err == nil {
		err = appendAll()
	}
	// Adopt the epochs even after an error, because some batches may have been appended.
	if l.adoptEpochs(epoch, from, first.BaseOffset(), leaders) {
		err = errors.Join(err, l.Flush())
	}
	return err
}

// announceEpochs makes the next flush write the epoch history that the log will have once records are appended, and
// returns true. It does nothing and returns false if the batches alone imply that history, or the log is not following
// in epoch. Writing the history early is safe, because recovery ignores entries beyond the log end.
func (l *Log) announceEpochs(epoch kafka.LeaderEpoch, records []byte, leaders epochs.History) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := l.endOffset.Load()
	coming, end := leaderEpochs{entries: l.epochs.entries}, from
	for batch, rest, err := record.Next(records); err == nil; batch, rest, err = record.Next(rest) {
		coming.assign(batch.LeaderEpoch(), batch.BaseOffset())
		end = batch.NextOffset()
	}
	if l.checkFollowing(epoch) != nil || !coming.adopt(leaders, from, record.Batch(records).BaseOffset(), end) {
		return false
	}
	l.announcedEpochs, l.epochsStale = coming.entries, epochsAllStale
	return true
}

// adoptEpochs merges the leader's epoch history into the log's, for the offsets between from and the log end.
// firstBatch is the base offset of the first fetched batch. It reports whether the epoch file must be rewritten.
func (l *Log) adoptEpochs(epoch kafka.LeaderEpoch, from, firstBatch int64, leaders epochs.History) (stale bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stale = l.checkFollowing(epoch) == nil && l.epochs.adopt(leaders, from, firstBatch, l.endOffset.Load())
	if l.announcedEpochs != nil {
		stale, l.announcedEpochs = !slices.Equal(l.announcedEpochs, l.epochs.written()), nil
	}
	if stale {
		l.epochsStale = epochsAllStale
	}
	return stale
}

// epochsToWrite returns the entries to write to the epoch file. l.mu must be held.
func (l *Log) epochsToWrite() epochs.History {
	if l.announcedEpochs != nil {
		return l.announcedEpochs
	}
	if l.gap.announced {
		return l.epochs.entries
	}
	return l.epochs.written()
}

// adopt merges the leader's epoch history into the entries for the offsets [from, end), and reports whether they have
// changed.
func (e *leaderEpochs) adopt(leaders epochs.History, from, firstBatch, end int64) bool {
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= from })
	if kept == len(e.entries) {
		return false // no epoch starts at or after from
	}
	candidates := slices.Clone(e.entries[kept:])
	for _, entry := range leaders {
		if entry.StartOffset < end {
			candidates = append(candidates, epochs.Start{Epoch: entry.Epoch, StartOffset: max(entry.StartOffset, from)})
		}
	}
	slices.SortFunc(candidates, func(a, b epochs.Start) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	merged := leaderEpochs{entries: e.entries[:kept]}
	for _, entry := range candidates {
		merged.assign(entry.Epoch, entry.StartOffset)
	}
	// Ignore entries below firstBatch: an emptied log keeps one at its log start offset, without a batch.
	contradicted := func(own epochs.Start) bool {
		return own.StartOffset >= firstBatch && merged.entries.At(own.StartOffset) != own.Epoch
	}
	if merged.entries.Latest() != e.entries.Latest() || slices.ContainsFunc(e.entries[kept:], contradicted) ||
		slices.Equal(merged.entries, e.entries) {
		return false
	}
	e.entries = merged.entries
	return true
}
