package state

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/system/stall"
)

// Pebble's resource limits. An idle node uses less memory than this, because memtables start small and the cache fills
// on demand.
const (
	memTableBytes    = 4 << 20
	blockCacheBytes  = 4 << 20
	manifestMaxBytes = 4 << 20
	maxOpenTables    = 128
)

// format is the Pebble format of every firn database. It is fixed to allow downgrades: Pebble upgrades a directory to
// this format and never downgrades it. Raising it requires a design decision, a note in the upgrade guide and a
// downgrade path.
const format = pebble.FormatValueSeparation

// Options configure a DB.
type Options struct {
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
	// OnFatal is called when a write fails irrecoverably or corruption is found. It may be called from any goroutine, and
	// more than once. The database is then unusable and the node must stop. The failed write may or may not be present
	// after a restart.
	OnFatal func(error)
	// ReadOnly opens a database that exists, and changes none of its files. It still takes the directory's lock.
	ReadOnly bool
}

// ErrClosed is returned by a read after Close, for example from a request that outlasts the shutdown.
var ErrClosed = errors.New("the state database is closed")

// DB is one Pebble database. Its methods may be called concurrently. After Close, only the read methods of a Keyspace
// may be called, and they return ErrClosed.
type DB struct {
	pebble  *pebble.DB
	fs      vfs.FS
	fatal   *fatalError
	trouble *trouble
	bulks   atomic.Int64 // counter that gives each Bulk a unique directory name
	writes  stall.Watch
	closed  atomic.Bool
}

// Open opens the database, or creates it. A directory that is in use by another process is rejected, and so is one
// whose write-ahead log is damaged.
func Open(options Options) (*DB, error) {
	db, err := open(options)
	if err != nil {
		return nil, fmt.Errorf("open the database in %s: %w", options.Dir, err)
	}
	return db, nil
}

// IsCorrupt reports whether err is caused by a damaged file of a database.
func IsCorrupt(err error) bool {
	_, inLog := errors.AsType[*corruptLogError](err)
	return inLog || pebble.IsCorruptionError(err)
}

func open(options Options) (*DB, error) {
	if !options.ReadOnly {
		if err := createMissing(options); err != nil {
			return nil, err
		}
		if err := options.FS.RemoveAll(options.Dir + bulkSuffix); err != nil { // leftovers of a crash
			return nil, err
		}
		if err := checkWritable(options); err != nil {
			return nil, fmt.Errorf("write a test file: %w", err)
		}
	}
	if err := checkLogs(options.FS, options.Dir); err != nil {
		return nil, err
	}
	return openPebble(options)
}

// checkWritable writes and removes a test file, so that Open fails on a disk that rejects writes. If pebble.Open cannot
// write its manifest, it retries its first flush in a busy loop and never returns.
func checkWritable(options Options) error {
	name := options.FS.PathJoin(options.Dir, "write-test")
	file, err := options.FS.Create(name, "")
	if err != nil {
		return err
	}
	if _, err = file.Write([]byte{0}); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), options.FS.Remove(name))
}

func exists(options Options) (bool, error) {
	if _, err := options.FS.Stat(options.Dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	found, err := pebble.Peek(options.Dir, options.FS)
	if err != nil {
		return false, err
	}
	return found.Exists, nil
}

func openPebble(options Options) (*DB, error) {
	fatal := &fatalError{dir: options.Dir, notify: options.OnFatal}
	trouble := &trouble{dir: options.Dir, logger: options.Logger, fatal: fatal}
	retrying := &retryingFS{FS: options.FS, trouble: trouble}
	// Pebble charges two memtables, the active and a recycled one, to the cache.
	cache := pebble.NewCache(blockCacheBytes + 2*memTableBytes)
	defer cache.Unref()
	db, err := pebble.Open(options.Dir, &pebble.Options{
		FS:                          markerLastFS{retrying},
		ReadOnly:                    options.ReadOnly,
		Cache:                       cache,
		FormatMajorVersion:          format,
		MemTableSize:                memTableBytes,
		MemTableStopWritesThreshold: 4,
		MaxManifestFileSize:         manifestMaxBytes,
		MaxOpenFiles:                maxOpenTables,
		Logger:                      logger{logger: options.Logger, fatal: fatal},
		EventListener:               listener(options.Logger, fatal, trouble),
	})
	if err != nil {
		return nil, err
	}
	retrying.opened.Store(true)
	return &DB{pebble: db, fs: options.FS, fatal: fatal, trouble: trouble}, nil
}

// Close closes the database and unlocks its directory, and returns any earlier fatal error. If Pebble panicked during a
// write, Close only returns that error.
func (db *DB) Close() error {
	db.closed.Store(true)
	if db.fatal.wedged.Load() {
		// Pebble panicked inside a write and still holds its locks: closing would wait for them for ever.
		return db.fatal.err()
	}
	if err := db.pebble.Close(); err != nil {
		return fmt.Errorf("close the database in %s: %w", db.fatal.dir, err)
	}
	return db.fatal.err()
}

// Flush makes everything written so far durable, whichever space it is in.
func (db *DB) Flush() error {
	// Syncing an empty record makes all earlier records of the write-ahead log durable.
	return db.write(func() error { return db.pebble.LogData(nil, pebble.Sync) })
}

// Writes returns the tracker of the writes in progress. It detects a stalled write, whether that waits for a sync, for
// disk space or for a memtable flush.
func (db *DB) Writes() *stall.Watch { return &db.writes }

// Space gives access to one key space.
func (db *DB) Space(space Space) *Keyspace { return &Keyspace{db: db, space: space} }

// Failed reports whether the database has had a fatal error, after which it rejects all writes.
func (db *DB) Failed() bool { return db.fatal.err() != nil }

// write runs a Pebble write operation. It also turns into errors the failures that Pebble does not return: calls to the
// logger's Fatalf, and panics. After a fatal error, it fails without running the operation.
func (db *DB) write(write func() error) (err error) {
	if err := db.fatal.err(); err != nil {
		return err
	}
	defer db.writes.Begin().End()
	defer func() {
		if reason := recover(); reason != nil {
			db.fatal.wedged.Store(true)
			db.fatal.set(fmt.Errorf("panic: %v", reason))
			err = db.fatal.err()
		}
	}()
	if err := write(); err != nil {
		return err
	}
	return db.fatal.err()
}

// fatalError keeps the first failure after which a database must not be used.
type fatalError struct {
	dir    string
	notify func(error)
	first  atomic.Pointer[error]
	wedged atomic.Bool
}

func (f *fatalError) set(reason error) {
	err := fmt.Errorf("write to the database in %s: %w", f.dir, reason)
	f.first.CompareAndSwap(nil, &err)
	if f.notify != nil {
		f.notify(err)
	}
}

func (f *fatalError) err() error {
	if first := f.first.Load(); first != nil {
		return *first
	}
	return nil
}

// get returns a copy of the value for key, or nil if key is absent.
func get(reader pebble.Reader, space Space, key []byte) ([]byte, error) {
	value, closer, err := reader.Get(space.key(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the state database: %w", err)
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

// Range is the key range [Start, End) within a space. A nil Start or End leaves that side unbounded.
type Range struct {
	Start, End []byte
}

// Prefix is the range of the keys that begin with prefix.
func Prefix(prefix []byte) Range { return Range{Start: prefix, End: end(prefix)} }

func (r Range) bounds(space Space) (lower, upper []byte) {
	lower = space.key(r.Start)
	if r.End == nil {
		return lower, []byte{byte(space) + 1}
	}
	return lower, space.key(r.End)
}

// scan calls visit for each key in a range, in order, without the space's prefix byte. The key and value are valid only
// during the call.
func scan(reader pebble.Reader, space Space, part Range, visit func(key, value []byte) error) (err error) {
	lower, upper := part.bounds(space)
	iterator, err := reader.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return fmt.Errorf("scan the state database: %w", err)
	}
	defer func() { err = errors.Join(err, iterator.Close()) }()
	for more := iterator.First(); more; more = iterator.Next() {
		value, err := iterator.ValueAndErr()
		if err != nil {
			return fmt.Errorf("scan the state database: %w", err)
		}
		if err := visit(iterator.Key()[1:], value); err != nil {
			return err
		}
	}
	if err := iterator.Error(); err != nil {
		return fmt.Errorf("scan the state database: %w", err)
	}
	return nil
}
