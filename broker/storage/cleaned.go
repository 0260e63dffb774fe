package storage

import (
	"encoding/binary"
	"fmt"
)

// Copy selects the local or the remote copy of a log. The log cleaner compacts each independently.
type Copy int

// The copies of a log.
const (
	LocalCopy  Copy = iota
	RemoteCopy      // the remote segments
	copies     = 2
)

// String returns "local" or "remote".
func (c Copy) String() string { return [copies]string{"local", "remote"}[c] }

// Cleaned is the log cleaner's progress in the local or the remote copy of a log.
type Cleaned struct {
	// Offset is the first dirty offset. Below it each key occurs once, except in records that must be retained for now.
	Offset int64
	Left   Leftovers
}

// Leftovers describes the tombstones, and the markers of transactions without records, that remain in the compacted
// part of a log. A later cleaner pass may remove them even if nothing is dirty. All fields are 0 if they are unknown,
// and the next pass computes them.
type Leftovers struct {
	// FirstDue and LastDue are the earliest and the latest time at which a remaining tombstone or marker becomes
	// removable, in Unix milliseconds, or math.MaxInt64 if there is none.
	FirstDue, LastDue int64
	// Held is the end offset of the first tombstone or marker whose delete retention has not started, because another copy
	// of the log is not compacted that far. It is math.MaxInt64 if there is none.
	Held int64
}

// Cleaned returns the log cleaner's progress in the local or the remote copy of the log. The offset is at least the
// start offset of that copy.
func (l *Log) Cleaned(of Copy) Cleaned {
	cleaned := l.cleaned.Load()[of]
	start := l.logStart.Load()
	if of == LocalCopy {
		start = l.LocalLogStartOffset()
	}
	cleaned.Offset = max(cleaned.Offset, start)
	return cleaned
}

// SetCleaned records the log cleaner's progress in the local or the remote copy of the log. The offset is capped at the
// log end offset, and a later truncation lowers it.
func (l *Log) SetCleaned(of Copy, cleaned Cleaned) error { return l.SetCleanedFrom(of, 0, cleaned) }

// SetCleanedFrom is like SetCleaned, but does nothing if the local log now starts below start.
func (l *Log) SetCleanedFrom(of Copy, start int64, cleaned Cleaned) error {
	release := l.holdSegments() // keep a truncation from lowering the end offset before the progress is saved
	defer release()
	if err := l.Err(); err != nil || l.LocalLogStartOffset() < start {
		return err
	}
	all := *l.cleaned.Load()
	cleaned.Offset = min(cleaned.Offset, l.endOffset.Load())
	all[of] = cleaned
	return l.saveCleaned(&all)
}

// ForgetCleaned resets the progress of a discarded copy, so that its replacement is compacted from the start.
func (l *Log) ForgetCleaned(of Copy) error {
	if l.cleaned.Load()[of] == (Cleaned{}) {
		return nil
	}
	return l.SetCleaned(of, Cleaned{})
}

// lowerCleaned lowers the log cleaner's progress to endOffset for a truncation. The caller must hold Log.swapping.
func (l *Log) lowerCleaned(endOffset int64) error {
	all := *l.cleaned.Load()
	for i := range all {
		all[i].Offset = min(all[i].Offset, endOffset)
	}
	if all == *l.cleaned.Load() {
		return nil
	}
	return l.saveCleaned(&all)
}

// saveCleaned stores the log cleaner's progress. The caller must hold Log.swapping.
func (l *Log) saveCleaned(all *[copies]Cleaned) error {
	if l.retired.Load() {
		return nil // the log is deleted; do not recreate its keys in the state database
	}
	err := l.env.store.Set(l.keys.kind(cleanedKind), appendCleaned(nil, all))
	if err == nil {
		err = l.env.store.Delete(l.keys.kind(oldCleanedKind))
	}
	if err != nil {
		return fmt.Errorf("save the cleaner offset of %s: %w", l.topicPartition, err)
	}
	l.cleaned.Store(all)
	l.env.unsynced.Store(true)
	return nil
}

// loadCleaned restores the log cleaner's progress. The former format is one offset under a separate key, which refers
// to the remote copy if the log is tiered. If that key exists, it is the newer one, because saveCleaned deletes it.
func (l *Log) loadCleaned(saved *savedLog) {
	all := saved.cleaned
	if saved.oldCleaned > 0 {
		of := LocalCopy
		if _, tiered := l.remote(); tiered {
			of = RemoteCopy
		}
		all[of] = Cleaned{Offset: saved.oldCleaned}
	}
	l.cleaned.Store(&all)
}

func appendCleaned(dst []byte, all *[copies]Cleaned) []byte {
	dst = append(dst, storeVersion)
	for _, c := range all {
		for _, field := range []int64{c.Offset, c.Left.FirstDue, c.Left.LastDue, c.Left.Held} {
			dst = binary.BigEndian.AppendUint64(dst, uint64(field))
		}
	}
	return dst
}

func parseCleaned(data []byte) (all [copies]Cleaned, err error) {
	if len(data) != 1+copies*4*8 || data[0] != storeVersion {
		return all, fmt.Errorf("unsupported cleaner checkpoint (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	data = data[1:]
	for i := range all {
		c := &all[i]
		for _, field := range []*int64{&c.Offset, &c.Left.FirstDue, &c.Left.LastDue, &c.Left.Held} {
			*field, data = int64(binary.BigEndian.Uint64(data)), data[8:]
		}
	}
	return all, nil
}

func parseOldCleaned(data []byte) (int64, error) {
	if len(data) != 1+8 || data[0] != storeVersion {
		return 0, fmt.Errorf("unsupported cleaner offset (%d bytes, version % x)", len(data), data[:min(1, len(data))])
	}
	return int64(binary.BigEndian.Uint64(data[1:])), nil
}

// LastRecord describes a producer's last write to a log.
type LastRecord struct {
	LastDataOffset int64 // offset of the producer's last record; −1 if only its epoch is known
	Epoch          int16
	// The fields below are valid only if LastDataOffset is not −1.
	FirstDataOffset int64 // base offset of the oldest batch that is remembered for duplicate detection
	AppendedAt      int64 // broker time in ms
}

// LastRecordsOfProducers returns the last write of each known producer, by producer id. The log cleaner retains those
// batches, even if they are empty, so that the producer state can be rebuilt from the log.
func (l *Log) LastRecordsOfProducers() map[int64]LastRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	records := make(map[int64]LastRecord, len(l.producers.producers))
	for id, p := range l.producers.producers {
		last := LastRecord{LastDataOffset: -1, Epoch: p.epoch}
		if p.count > 0 {
			last.FirstDataOffset, last.LastDataOffset = p.batches[0].baseOffset(), p.batches[p.count-1].lastOffset
			last.AppendedAt = p.appendedAt
		}
		records[id] = last
	}
	return records
}
