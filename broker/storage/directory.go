package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// Directory is a log directory, as configured in log.dirs.
type Directory struct {
	Path string
	// ID is the id that meta.properties must contain. Zero accepts any id, and generates one for a new directory.
	ID kafka.UUID
}

// directory is a log directory in use.
type directory struct {
	path      string
	id        kafka.UUID
	env       *environment
	lock      io.Closer
	committer *committer
	journal   *journal
	arriving  chan struct{} // semaphore, held while a log is copied here from another directory
	failure   atomic.Pointer[offlineError]
	wasClean  bool  // the last shutdown was clean; set by Load
	leftIn    int64 // the broker epoch at the last clean shutdown, or −1; set by Load
	space     spaceWatch
	waiting   waitingCopies
}

// err returns why the log directory is offline, or nil.
func (d *directory) err() error {
	if failure := d.failure.Load(); failure != nil {
		return failure.err
	}
	return nil
}

// fail takes the directory with all its logs offline for the life of the process.
func (d *directory) fail(err error) error {
	err = storageError(fmt.Sprintf("log directory %s has failed", d.path), err)
	if d.failure.CompareAndSwap(nil, &offlineError{err: err}) {
		d.env.logger.Error("log directory failed; its partitions are offline", "directory", d.path, "err", err)
		d.env.metrics.offlineDirectories.Inc()
		if d.env.events.DirectoryFailed != nil {
			d.env.events.DirectoryFailed(d.path, err)
		}
	}
	return err
}

// failIfDiskError takes the log directory offline if err indicates a disk failure. A full disk or a lack of descriptors
// is temporary, and does not count.
func (d *directory) failIfDiskError(err error) error {
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return d.fail(err)
	}
	return err
}

// A directory's free space is measured again after this many appended bytes or milliseconds.
const (
	spaceCheckBytes = 16 << 20
	spaceCheckMs    = 1000
)

// spaceWatch tracks the free space on a directory's disk.
type spaceWatch struct {
	path string

	mu        sync.Mutex // guards the fields below
	checkedAt int64      // time of the last measurement, in Unix ms
	free      int64      // free bytes at checkedAt, less the bytes appended since
	appended  int64      // bytes appended since checkedAt
}

// take accounts for an append of size bytes, or returns ErrNoSpace if less than firn.log.dirs.reserve.bytes would
// remain free. The metadata directory's watch conservatively counts appends to other disks too, until its next
// measurement.
func (w *spaceWatch) take(env *environment, size int64, now int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.checkedAt == 0 || w.appended >= spaceCheckBytes || now-w.checkedAt >= spaceCheckMs || now < w.checkedAt {
		space, err := env.fs.Space(w.path)
		if err != nil {
			return storageError(fmt.Sprintf("get the free space of %s", w.path), err)
		}
		w.checkedAt, w.free, w.appended = now, space.FreeBytes, 0
	}
	if w.free-size < env.reserve {
		env.metrics.reserveRejections.Inc()
		return fmt.Errorf("%s has %d bytes free, of which %d are reserved (firn.log.dirs.reserve.bytes): %w",
			w.path, w.free, env.reserve, ErrNoSpace)
	}
	w.free -= size
	w.appended += size
	return nil
}

// checkReserve rejects an append that would leave less than firn.log.dirs.reserve.bytes free in this directory or the
// metadata directory. Waiting for a write to fail would be too late: the databases on that disk would fail too.
func (d *directory) checkReserve(size int, now int64) error {
	env := d.env
	if env.reserve <= 0 {
		return nil
	}
	if env.metadataFull() {
		env.metrics.reserveRejections.Inc()
		return fmt.Errorf("%s ran out of space and is still full: %w", env.metadata.path, ErrNoSpace)
	}
	if env.metadata.path != "" {
		if err := env.metadata.take(env, int64(size), now); err != nil {
			return err
		}
	}
	return d.space.take(env, int64(size), now)
}

// RoomForLogs returns an error if there is too little disk space to create logs: the metadata directory or an online
// log directory has less than a quarter of firn.log.dirs.reserve.bytes free. A partition whose log cannot be created
// would be offline until a retry succeeds.
func (m *Manager) RoomForLogs() error {
	env := m.env
	if env.reserve <= 0 {
		return nil
	}
	paths := []string{env.metadata.path}
	for _, dir := range m.dirs {
		if dir.err() == nil {
			paths = append(paths, dir.path)
		}
	}
	for _, path := range paths {
		if path == "" {
			continue
		}
		space, err := env.fs.Space(path)
		if err != nil {
			return storageError(fmt.Sprintf("get the free space of %s", path), err)
		}
		if space.FreeBytes < env.reserve/4 {
			return fmt.Errorf("%s has %d bytes free, not enough for new partitions (firn.log.dirs.reserve.bytes is %d): %w",
				path, space.FreeBytes, env.reserve, kafka.KafkaStorageError)
		}
	}
	return nil
}

// openDirectory creates a log directory if necessary, locks it, and checks its owner. After a disk error it returns the
// directory marked as failed. It returns an error if the directory is already locked, or if its meta.properties is
// invalid or names another owner or directory id.
func openDirectory(env *environment, wanted Directory, owner Owner) (*directory, error) {
	dir := &directory{
		path: wanted.Path, id: wanted.ID, env: env, lock: noLock{}, committer: newCommitter(),
		space: spaceWatch{path: wanted.Path}, arriving: make(chan struct{}, 1),
	}
	dir.journal = newJournal(dir)
	if err := vfs.MkdirAllDurable(env.fs, wanted.Path); err != nil {
		_ = dir.fail(err) // reported by dir.err
		return dir, nil
	}
	var failure *fs.PathError
	lock, err := env.fs.Lock(path.Join(wanted.Path, lockFileName))
	switch {
	case err == nil:
	case errors.As(err, &failure) && !errors.Is(err, vfs.ErrLocked):
		_ = dir.fail(err) // reported by dir.err
		return dir, nil
	default:
		return nil, fmt.Errorf("lock log directory %s, which another process may be using: %w", wanted.Path, err)
	}
	dir.lock = lock
	dir.id, err = ClaimDirectory(env.fs, wanted, owner)
	if errors.As(err, &failure) {
		_ = dir.fail(err) // reported by dir.err
		return dir, nil
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return dir, nil
}

// noLock is the lock of a directory that could not be opened.
type noLock struct{}

// Close does nothing.
func (noLock) Close() error { return nil }

// cleanMarker is the content of Kafka's .kafka_cleanshutdown file. The file exists only if the whole log directory was
// synced at shutdown.
type cleanMarker struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"` // the broker epoch at shutdown; −1 if unknown
}

// takeCleanMarker sets wasClean and leftIn from the clean shutdown marker, and removes the marker before any log is
// modified.
func (d *directory) takeCleanMarker() error {
	name := path.Join(d.path, cleanMarkerName)
	d.leftIn = -1
	text, err := vfs.ReadFile(d.env.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if marker := (cleanMarker{}); err == nil && json.Unmarshal(text, &marker) == nil {
		d.leftIn = marker.BrokerEpoch
	}
	if err = d.env.fs.Remove(name); err == nil {
		err = d.env.fs.SyncDir(d.path)
	}
	if err != nil {
		return fmt.Errorf("remove %s of %s: %w", cleanMarkerName, d.path, err)
	}
	d.wasClean = true
	return nil
}

func (d *directory) leaveCleanMarker(brokerEpoch int64) error {
	text, err := json.Marshal(cleanMarker{BrokerEpoch: brokerEpoch})
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(d.env.fs, path.Join(d.path, cleanMarkerName), text)
}
