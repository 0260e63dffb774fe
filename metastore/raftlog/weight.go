package raftlog

import "sort"

const (
	// EntryWeight is added to a log entry's size in bytes to get its weight, an estimate of the cost of replaying it. The
	// fixed cost of reading and applying an entry is about that of loading 512 bytes of a snapshot.
	EntryWeight = 512
	// guessedWeight is assumed for entries written before startup, whose sizes are not tracked.
	guessedWeight = 2 * EntryWeight
	// maxMarks limits the samples in weights.marks. In a log of 128 MiB, they are roughly 32 to 64 KiB apart.
	maxMarks = 4096
)

// weights estimates the total weight (see EntryWeight) of a range of log entries, from samples of the running total.
// That suffices for log truncation, which only needs to be accurate to megabytes.
type weights struct {
	begun uint64 // index of the first entry appended since startup, or 0
	total uint64 // the weight of all entries from begun on
	step  uint64 // the minimum weight between two marks
	marks []mark
}

// mark is a sample of the running total: before is the weight of the tracked entries that precede index.
type mark struct{ index, before uint64 }

func (w *weights) add(index uint64, bytes int) {
	if w.begun == 0 {
		w.begun = index
	}
	if n := len(w.marks); n == 0 || w.total >= w.marks[n-1].before+w.step {
		w.marks = append(w.marks, mark{index: index, before: w.total})
	}
	w.total += EntryWeight + uint64(bytes)
	if len(w.marks) > maxMarks { // drop every second mark
		for i := range w.marks[:maxMarks/2] {
			w.marks[i] = w.marks[2*i]
		}
		w.marks = w.marks[:maxMarks/2]
		w.step = (w.total - w.marks[0].before) / uint64(len(w.marks))
	}
}

// cut drops the samples that are no longer needed once the log starts at index first.
func (w *weights) cut(first uint64) {
	next := sort.Search(len(w.marks), func(i int) bool { return w.marks[i].index > first })
	if next > 1 {
		w.marks = append(w.marks[:0], w.marks[next-1:]...)
	}
}

// Weight estimates the total weight of the entries with an index greater than after. An entry weighs its size plus
// EntryWeight.
func (l *Log) Weight(after uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.weights
	switch {
	case after >= l.last:
		return 0
	case w.begun == 0:
		return (l.last - after) * guessedWeight
	case after+1 < w.begun:
		return (w.begun-after-1)*guessedWeight + w.total
	}
	next := sort.Search(len(w.marks), func(i int) bool { return w.marks[i].index > after+1 })
	if next == 0 {
		return w.total
	}
	return w.total - w.marks[next-1].before
}

// Newest estimates how many entries at the end of the log add up to weight. See EntryWeight.
func (l *Log) Newest(weight uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.weights
	if l.last == 0 {
		return 0
	}
	if w.total < weight { // include entries from before startup
		weighed := uint64(0)
		if w.begun > 0 {
			weighed = l.last + 1 - min(w.begun, l.last+1)
		}
		return weighed + (weight-w.total)/guessedWeight
	}
	next := sort.Search(len(w.marks), func(i int) bool { return w.total-w.marks[i].before < weight })
	first := w.begun
	if next > 0 {
		first = w.marks[next-1].index
	}
	return l.last + 1 - min(first, l.last+1)
}
