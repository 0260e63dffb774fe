package state

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Durability selects whether Commit waits for the batch to be synced to disk.
type Durability int

const (
	// Unsynced makes Commit return once the batch is visible to readers. A crash may lose the batch, but only as a whole,
	// and together with all later writes.
	Unsynced Durability = iota
	// Synced makes Commit return once the batch and all earlier writes are durable.
	Synced
)

// Batch collects changes to any key spaces of a database, and applies them atomically. It is not safe for concurrent
// use.
type Batch struct {
	db    *DB
	batch *pebble.Batch
	err   error // the first failed change, reported by Commit
}

// NewBatch returns a write-only batch.
func (db *DB) NewBatch() *Batch { return &Batch{db: db, batch: db.pebble.NewBatch()} }

// NewReadWriteBatch returns a batch that also supports Get and Scan, which see the database with the batch's changes
// applied.
func (db *DB) NewReadWriteBatch() *Batch { return &Batch{db: db, batch: db.pebble.NewIndexedBatch()} }

// Set stores a value.
func (b *Batch) Set(space Space, key, value []byte) {
	b.note(b.batch.Set(space.key(key), value, nil))
}

// Delete removes a key.
func (b *Batch) Delete(space Space, key []byte) {
	b.note(b.batch.Delete(space.key(key), nil))
}

// DeleteRange removes all keys of a range.
func (b *Batch) DeleteRange(space Space, part Range) {
	lower, upper := part.bounds(space)
	b.note(b.batch.DeleteRange(lower, upper, nil))
}

func (b *Batch) note(err error) {
	if b.err == nil {
		b.err = err
	}
}

// Get returns a copy of a value, nil if it is absent. It requires NewReadWriteBatch.
func (b *Batch) Get(space Space, key []byte) ([]byte, error) { return get(b.batch, space, key) }

// Scan visits the keys of a range in order; the batch must not be changed meanwhile. It requires NewReadWriteBatch.
func (b *Batch) Scan(space Space, part Range, visit func(key, value []byte) error) error {
	return scan(b.batch, space, part, visit)
}

// Bytes is the size of the changes so far.
func (b *Batch) Bytes() int { return b.batch.Len() }

// Empty reports whether there are no changes yet.
func (b *Batch) Empty() bool { return b.batch.Empty() }

// Commit applies the changes atomically. The caller must still close the batch.
func (b *Batch) Commit(durability Durability) error {
	if b.err != nil {
		return fmt.Errorf("collect changes for the state database: %w", b.err)
	}
	options := pebble.NoSync
	if durability == Synced {
		options = pebble.Sync
	}
	if err := b.db.write(func() error { return b.batch.Commit(options) }); err != nil {
		return fmt.Errorf("commit to the state database: %w", err)
	}
	return nil
}

// Close releases the batch and discards uncommitted changes.
func (b *Batch) Close() {
	// Any error here comes from the commit, and Commit has already returned it.
	_ = b.batch.Close()
}

// Snapshot is the database as it was at one moment. It must be closed.
type Snapshot struct {
	snapshot *pebble.Snapshot
}

// Snapshot returns a point-in-time view of the database, which the caller must close.
func (db *DB) Snapshot() *Snapshot { return &Snapshot{snapshot: db.pebble.NewSnapshot()} }

// Get returns a copy of a value, nil if it is absent.
func (s *Snapshot) Get(space Space, key []byte) ([]byte, error) { return get(s.snapshot, space, key) }

// Scan visits the keys of a range in order.
func (s *Snapshot) Scan(space Space, part Range, visit func(key, value []byte) error) error {
	return scan(s.snapshot, space, part, visit)
}

// Close releases the snapshot.
func (s *Snapshot) Close() error { return s.snapshot.Close() }
