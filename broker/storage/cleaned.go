package storage

import (
	"encoding/binary"
	"fmt"
)

// Copy names a copy of a log that the log cleaner looks after. Each is cleaned by itself.
type Copy int

// The copies.
const (
	LocalCopy  Copy = iota
	RemoteCopy      // what the bucket has
	copies     = 2
)

// String names the copy.
func (c Copy) String() string { return [copies]string{"local", "remote"}[c] }

// Cleaned is how far the log cleaner has come with one copy.
type Cleaned struct {
	// Offset is the first one that no pass has looked at yet: what is below it holds each key once, but for what must not
	// go yet.
	Offset int64
	Left   Leftovers
}

// Leftovers are what a pass has left below its end and a later one may take away although nothing is dirty: tombstones,
// and markers of transactions without records. Where nobody knows, all fields are 0, and a pass finds out.
type Leftovers struct {
	// FirstDue and LastDue are when the first and the last one of them may go, in ms since 1970; math.MaxInt64 without
	// one.
	FirstDue, LastDue int64
	// Held is where the first one ends whose time does not run yet, since another copy is not cleaned so far;
	// math.MaxInt64 without one.
	Held int64
}

// Cleaned tells how far a copy is cleaned: not at all is up to where it begins.
func (l *Log) Cleaned(of Copy) Cleaned {
	cleaned := l.cleaned.Load()[of]
	start := l.logStart.Load()
	if of == LocalCopy {
		start = l.LocalLogStartOffset()
	}
	cleaned.Offset = max(cleaned.Offset, start)
	return cleaned
}

// SetCleaned notes how far a pass over a copy has come. A truncation lowers it.
func (l *Log) SetCleaned(of Copy, cleaned Cleaned) error {
	release := l.holdSegments() // a truncation must not come in between
	defer release()
	if err := l.Err(); err != nil {
		return err
	}
	all := *l.cleaned.Load()
	cleaned.Offset = min(cleaned.Offset, l.endOffset.Load())
	all[of] = cleaned
	return l.saveCleaned(&all)
}

// ForgetCleaned says that a copy is given up: one that comes in its place is cleaned from its begin.
func (l *Log) ForgetCleaned(of Copy) error {
	if l.cleaned.Load()[of] == (Cleaned{}) {
		return nil
	}
	return l.SetCleaned(of, Cleaned{})
}

// lowerCleaned takes back what is known of offsets that are cut off. It needs the right to swap segments.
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

// saveCleaned needs the right to swap segments.
func (l *Log) saveCleaned(all *[copies]Cleaned) error {
	if l.retired.Load() {
		return nil // the log is deleted, and so are its keys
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

// loadCleaned takes over what the state database has. A release that knows one copy only notes that under a key of its
// own: the bucket's where there is one. Where the key is there, such a release has cleaned last.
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

// LastRecord is the end of what a producer has written to a log.
type LastRecord struct {
	LastDataOffset int64 // of its last record; −1 if only its epoch is known
	Epoch          int16
	// If LastDataOffset is set:
	FirstDataOffset int64 // of the oldest batch whose retry the log recognises
	AppendedAt      int64 // broker time in ms
}

// LastRecordsOfProducers are those of the producers that are remembered, by producer id: the cleaner leaves their
// batches, even without records, so that the state of producers can be made from the log.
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
