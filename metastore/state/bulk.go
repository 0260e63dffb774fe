package state

import (
	"context"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// bulkSuffix is appended to a database's directory name to name the directory for the SSTables of uncommitted Bulk
	// writes.
	bulkSuffix = ".bulk"
	// bulkSyncBytes is the number of bytes between syncs of a bulk, which bounds the delay for concurrent commits.
	bulkSyncBytes = 512 << 10
	// bulkCheckBytes is the number of bytes between checks of the free disk space.
	bulkCheckBytes = 4 << 20
)

// Bulk is a large write, built as SSTables outside the database and ingested atomically by Commit. It bypasses the
// write-ahead log and the memtables, so it does not delay other commits. It is used by one goroutine.
type Bulk struct {
	db      *DB
	dir     string
	space   Space // the key space of the table that is being written
	table   *sstable.Writer
	paths   []string
	written int // bytes since the last free space check
	err     error
}

// NewBulk starts a Bulk, which must be closed.
func (db *DB) NewBulk() *Bulk {
	b := &Bulk{db: db, dir: db.fs.PathJoin(db.fatal.dir+bulkSuffix, fmt.Sprint(db.bulks.Add(1)))}
	b.note(db.fs.MkdirAll(b.dir, 0o750))
	return b
}

func (b *Bulk) note(err error) {
	if b.err == nil {
		b.err = err
	}
}

// Replace makes Commit delete all existing keys of a space. Call it before the first Set for that space. Spaces must be
// written in ascending order.
func (b *Bulk) Replace(space Space) {
	b.begin(space)
	if b.err == nil {
		lower, upper := Range{}.bounds(space)
		b.note(b.table.DeleteRange(lower, upper))
	}
}

// begin finishes the current SSTable, and starts a new one for space.
func (b *Bulk) begin(space Space) {
	b.finish()
	if b.err != nil {
		return
	}
	path := b.db.fs.PathJoin(b.dir, fmt.Sprintf("%d%s", len(b.paths), tableSuffix))
	file, err := b.db.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		b.note(err)
		return
	}
	var options pebble.Options
	options.EnsureDefaults()
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: bulkSyncBytes})
	b.table = sstable.NewWriter(objstorageprovider.NewFileWritable(file),
		options.MakeWriterOptions(0, b.db.pebble.TableFormat()))
	b.space = space
	b.paths = append(b.paths, path)
}

// finish makes the table that is being written durable.
func (b *Bulk) finish() {
	if b.table != nil {
		b.note(b.table.Close())
		b.table = nil
	}
}

// Set adds a key. Keys must be added in ascending order. An error is also returned by Commit.
func (b *Bulk) Set(space Space, key, value []byte) error {
	if b.err == nil && (b.table == nil || space != b.space) {
		b.begin(space)
	}
	if b.err == nil {
		b.note(b.table.Set(space.key(key), value))
	}
	b.written += len(key) + len(value)
	if b.written > bulkCheckBytes {
		b.written = 0
		b.note(b.checkRoom())
	}
	return b.err
}

// checkRoom returns ENOSPC if less than BallastBytes is free, so that a Bulk does not use up the space needed for
// regular commits.
func (b *Bulk) checkRoom() error {
	usage, err := b.db.fs.GetDiskUsage(b.dir)
	if err == nil && usage.AvailBytes < BallastBytes {
		return fmt.Errorf("only %d bytes are free: %w", usage.AvailBytes, syscall.ENOSPC)
	}
	return nil // if the free space is unknown, a write will fail instead
}

// Commit ingests the Bulk's SSTables into the database, atomically and durably.
func (b *Bulk) Commit() error {
	b.finish()
	if b.err == nil && len(b.paths) > 0 {
		b.note(b.db.write(func() error { return b.db.pebble.Ingest(context.Background(), b.paths) }))
	}
	if b.err != nil {
		return fmt.Errorf("write tables for the database in %s: %w", b.db.fatal.dir, b.err)
	}
	return b.db.Flush()
}

// Close removes the Bulk's temporary files, discarding its data unless it was committed.
func (b *Bulk) Close() error {
	if b.table != nil {
		_ = b.table.Close() // the file is removed with the directory
		b.table = nil
	}
	return b.db.fs.RemoveAll(b.dir)
}
