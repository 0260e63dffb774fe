package coordinator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
)

// applier applies a journal's records to its view.
type applier struct {
	view    *view
	records record.Iterator

	changes []Change
	dropped [][]byte // record keys to remove from view.staged once the changes are written
	end     int64    // the applied offset once the changes are written
}

// apply applies the complete record batches in data to the view, in order. It skips records that are already applied.
func (a *applier) apply(data []byte) error {
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			return fmt.Errorf("batch after offset %d of the coordinator's log: %w", a.view.applied, err)
		}
		data = rest
		if batch.NextOffset() <= a.view.applied {
			continue
		}
		if batch.IsControl() {
			err = a.marker(batch)
		} else {
			err = a.batch(batch)
		}
		if err != nil {
			return fmt.Errorf("batch at offset %d of the coordinator's log: %w", batch.BaseOffset(), err)
		}
	}
	return a.flush()
}

// batch applies the records of a data batch. Transactional records are staged instead: they are stored separately until
// their transaction ends.
func (a *applier) batch(batch record.Batch) error {
	if err := a.records.Reset(batch); err != nil {
		return err
	}
	for a.records.Next() {
		r := a.records.Record()
		if r.Key == nil || a.records.Offset() < a.view.applied {
			continue
		}
		entry := Entry{Offset: a.records.Offset(), Value: r.Value}
		if batch.IsTransactional() {
			a.stage(batch.ProducerID(), r.Key, entry)
		} else {
			a.record(r.Key, entry)
		}
	}
	if err := a.records.Err(); err != nil {
		return err
	}
	a.reached(batch)
	if len(a.dropped) > 0 {
		// Flush now, so that a following transaction marker does not commit staged records that a tombstone has deleted.
		return a.flush()
	}
	return nil
}

func (a *applier) reached(batch record.Batch) {
	a.end, a.view.epoch = batch.NextOffset(), batch.LeaderEpoch()
}

// record applies one non-transactional record. A tombstone also deletes the key's staged records in open transactions.
// The view keeps no tombstones, so a later commit could not tell that those records are obsolete.
func (a *applier) record(key []byte, entry Entry) {
	if entry.Value != nil {
		a.changes = append(a.changes, Change{Key: a.view.valueKey(key), Value: encodeEntry(entry)})
		return
	}
	a.changes = append(a.changes, Change{Key: a.view.valueKey(key)})
	for _, producer := range a.view.staged.producers(key) {
		a.changes = append(a.changes, Change{Key: a.view.stagedKey(producer, key)})
		a.dropped = append(a.dropped, bytes.Clone(key))
	}
}

func (a *applier) stage(producer int64, key []byte, entry Entry) {
	stored := binary.BigEndian.AppendUint64([]byte{storeVersion}, uint64(entry.Offset))
	if entry.Value == nil {
		stored = append(stored, 0)
	} else {
		stored = append(append(stored, 1), entry.Value...)
	}
	a.changes = append(a.changes, Change{Key: a.view.stagedKey(producer, key), Value: stored})
	a.view.staged.add(producer, key)
}

func parseStaged(stored []byte) (Entry, error) {
	if len(stored) < entryHeader+1 || stored[0] != storeVersion {
		return Entry{}, unknownFormat("transactional record", stored)
	}
	entry := Entry{Offset: int64(binary.BigEndian.Uint64(stored[1:]))}
	if stored[entryHeader] == 1 {
		entry.Value = bytes.Clone(stored[entryHeader+1:])
	}
	return entry, nil
}

// marker ends a producer's transaction, and commits or drops its staged records.
func (a *applier) marker(batch record.Batch) error {
	marker, ends, err := batch.EndMarker()
	if err != nil {
		return err
	}
	producer := batch.ProducerID()
	if !ends || !a.view.staged.of(producer) {
		a.reached(batch)
		return nil
	}
	if err := a.flush(); err != nil { // the scan below sees only flushed changes
		return err
	}
	skip := len(a.view.stagedKey(producer, nil))
	err = a.view.store.Scan(a.view.stagedKey(producer, nil), func(stagedKey, stored []byte) error {
		a.changes = append(a.changes, Change{Key: bytes.Clone(stagedKey)})
		if marker.Type != record.Commit {
			return nil
		}
		entry, err := parseStaged(stored)
		if err != nil {
			return err
		}
		return a.commit(bytes.Clone(stagedKey[skip:]), entry)
	})
	if err != nil {
		return err
	}
	a.reached(batch)
	if err := a.flush(); err != nil {
		return err
	}
	a.view.staged.end(producer)
	return nil
}

// commit applies one staged record of a committed transaction, unless the view already holds a record with a higher
// offset for the key.
func (a *applier) commit(key []byte, entry Entry) error {
	known, exists, err := a.view.get(key)
	if err != nil || exists && known.Offset > entry.Offset {
		return err
	}
	change := Change{Key: a.view.valueKey(key)}
	if entry.Value != nil {
		change.Value = encodeEntry(entry)
	}
	a.changes = append(a.changes, change)
	return nil
}

// flush writes the changes together with the new applied offset.
func (a *applier) flush() error {
	if a.end <= a.view.applied {
		return nil
	}
	a.changes = append(a.changes, a.view.encodeApplied(a.end, a.view.epoch))
	if err := a.view.store.Write(a.changes); err != nil {
		return err
	}
	a.view.applied = a.end
	clear(a.changes)
	a.changes = a.changes[:0]
	for _, key := range a.dropped {
		a.view.staged.remove(key)
	}
	a.dropped = nil
	return nil
}

var errStopped = errors.New("this broker is no longer the leader")
