package upkeep

import (
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/rewrite"
)

// compactedTier implements compaction.Log for a partition's remote segments.
type compactedTier struct {
	*rewrite.Log
	local     *storage.Log
	partition *replica.Partition
	all       *Partitions
	cleaned   storage.Cleaned
	deferred  bool
}

var (
	_ compaction.Log        = (*compactedTier)(nil)
	_ compaction.Prefetcher = (*compactedTier)(nil)
)

// State implements compaction.Log. Records that are not uploaded yet count as the active segment.
func (l *compactedTier) State() (compaction.LogState, error) {
	entries, err := l.Segments()
	if err != nil {
		return compaction.LogState{}, err
	}
	state := compaction.LogState{Cleaned: l.cleaned, Settings: cleanedBy(l.partition.Config())}
	state.Held, state.Deferred = l.partition.Forbids(image.RemoveRecords), l.deferred
	restorable, err := l.CleanedInRestore(state.Cleaned.Offset)
	if err != nil {
		return compaction.LogState{}, err
	}
	state.CleanedElsewhere = min(l.partition.Cleaned(), l.partition.CleanedElsewhere(), restorable)
	for _, entry := range entries {
		first, last := entry.MinTimestamp, entry.MaxTimestamp
		if last < 0 {
			last = entry.LastAppendedAt
		}
		state.Segments = append(state.Segments, compaction.Segment{
			BaseOffset: entry.BaseOffset, EndOffset: entry.EndOffset, Size: entry.DataBytes,
			IndexBytes: int64(entry.TailBytes), FirstTimestamp: first, LastTimestamp: last,
			LastAppendedAt: entry.LastAppendedAt,
		})
		state.LastStable = entry.EndOffset
	}
	if segments := l.local.Segments(); len(segments) > 0 {
		state.Awaited = segments[len(segments)-1].BaseOffset > state.LastStable
	}
	state.Segments = append(state.Segments, compaction.Segment{
		BaseOffset: state.LastStable, EndOffset: l.local.EndOffset(), FirstTimestamp: -1, LastTimestamp: -1,
	})
	l.all.holdForTable(l.partition, storage.RemoteCopy, &state)
	return state, nil
}

// Open implements compaction.Log.
func (l *compactedTier) Open(base int64) (compaction.Source, error) {
	source, err := l.Log.Open(base)
	if err != nil {
		return nil, err // avoid a non-nil interface with a nil pointer
	}
	return source, nil
}

// Replace implements compaction.Log.
func (l *compactedTier) Replace(firstBase, endBase int64) (compaction.Sink, error) {
	sink, err := l.Log.Replace(firstBase, endBase)
	if err != nil {
		return nil, err
	}
	return sink, nil
}

// LastRecordsOfProducers implements compaction.Log.
func (l *compactedTier) LastRecordsOfProducers() map[int64]storage.LastRecord {
	return l.local.LastRecordsOfProducers()
}
