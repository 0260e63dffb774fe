package segment

import (
	"bytes"
	"slices"
	"sort"
)

// Thin returns a smaller copy of the tail that suffices for serving reads: the indexes keep at most one entry per
// chunk, the leader epochs start at the object's range, and the producer state is omitted. The result does not alias
// the parsed bytes, and must not be encoded.
func (t *Tail) Thin() *Tail {
	thin := *t
	var offsets, times []byte
	nextChunk, nextTime := int64(0), 0
	for i := range t.offsetEntries() {
		entry := t.offsetEntry(i)
		if entry.position < nextChunk {
			continue
		}
		nextChunk = (entry.position/t.ChunkBytes + 1) * t.ChunkBytes
		offsets = append(offsets, t.OffsetIndex[i*offsetEntrySize:][:offsetEntrySize]...)
		// Keep the first time index entry at or after the kept offset entry, so that timestamp lookups can reach it.
		n := sort.Search(t.timeEntries(), func(i int) bool { return t.timeEntry(i).offset >= entry.offset })
		if n >= nextTime && n < t.timeEntries() {
			times, nextTime = append(times, t.TimeIndex[n*timeEntrySize:][:timeEntrySize]...), n+1
		}
	}
	thin.OffsetIndex, thin.TimeIndex, thin.ProducerSnapshot = bytes.Clone(offsets), bytes.Clone(times), nil
	later := sort.Search(len(t.LeaderEpochs), func(i int) bool { return t.LeaderEpochs[i].StartOffset > t.BaseOffset })
	thin.LeaderEpochs = slices.Clone(t.LeaderEpochs[max(later-1, 0):])
	return &thin
}

// MemoryBytes returns the memory used by the slices of a tail from Thin.
func (t *Tail) MemoryBytes() int64 {
	return int64(cap(t.OffsetIndex) + cap(t.TimeIndex) + 4*cap(t.Checksums) + 8*cap(t.StoredEnds) +
		32*cap(t.AbortedTransactions) + 16*cap(t.LeaderEpochs) + 16*cap(t.Lost))
}
