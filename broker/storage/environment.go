package storage

import (
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// environment holds the dependencies and state that all logs of a Manager share.
type environment struct {
	fs             vfs.FS // waits if file descriptors run out
	direct         vfs.FS // fails if file descriptors run out
	fewDescriptors func() error
	heavy          *heavy.Budget
	now            func() time.Time // the wall clock
	started        time.Time
	trustWindow    time.Duration
	countMarkers   bool         // ManagerOptions.LookupsCountMarkers
	hasJournal     bool         // ManagerOptions.Journal
	journaled      atomic.Int32 // the number of segments that are held open for a journal
	journals       []*journal   // one for each log directory

	damaged chan struct{} // signals that a segment was found corrupt or missing
	// The times of the last warnings, in Unix nanoseconds; 0 means never.
	shortageTold     atomic.Int64
	postponementTold atomic.Int64

	store     Store
	syncStore func() error
	unsynced  atomic.Bool // the state database has writes that still need a syncStore
	torn      atomic.Bool // recovery has removed an incomplete last batch from a log
	truncated atomic.Bool // recovery has removed more than a torn last write from a log
	events    Events
	logger    *slog.Logger
	metrics   *metrics
	expireMs  atomic.Int64 // producer.id.expiration.ms
	reserve   int64        // firn.log.dirs.reserve.bytes
	// metadata watches the disk of the metadata directory; its path is empty if no reserve applies there.
	metadata     spaceWatch
	metadataFull func() bool
	files        *openCache[vfs.File]
	maps         *openCache[*indexMaps]
	lookup       record.Lookup
	scans        sync.Pool // pool of *batchScan with small buffers, for lookups
	bigScans     sync.Pool // pool of *batchScan with large buffers, for long scans such as recovery
	remote       func(id kafka.TopicIDPartition) (RemoteRange, bool)
	assigned     func(id kafka.TopicIDPartition) kafka.UUID
	expected     func(id kafka.TopicIDPartition) kafka.UUID
	// A log that restarts at the remote end reads its earlier state from the bucket; see ManagerOptions.Recalls.
	recalls bool
	recall  chan struct{} // signals that a log needs state from the bucket
}

func (e *environment) scan() *batchScan {
	if scan, ok := e.scans.Get().(*batchScan); ok {
		return scan
	}
	return newBatchScan(scanBufferSize)
}

func (e *environment) bigScan() *batchScan {
	if scan, ok := e.bigScans.Get().(*batchScan); ok {
		return scan
	}
	return newBatchScan(recoveryBufferSize)
}

// put returns a scan to the pool for its buffer size.
func (e *environment) put(scan *batchScan) {
	scan.file, scan.resident = nil, false
	if len(scan.buffer) == scanBufferSize {
		e.scans.Put(scan)
		return
	}
	e.bigScans.Put(scan)
}

// residence ties a log to its log directory and that directory's flush queue. It is replaced when the log moves.
type residence struct {
	log          *Log
	dir          *directory
	partitionDir *partitionDir
	queue        queuePlace // guarded by the lock of the directory's committer
}

// NowMs returns the wall clock in Unix milliseconds. Use it for timestamps and ages, and package time for timeouts.
func (l *Log) NowMs() int64 { return l.env.now().UnixMilli() }

func (l *Log) dir() *directory { return l.at.Load().dir }

func (l *Log) partitionDir() *partitionDir { return l.at.Load().partitionDir }

func (r *residence) request() { r.dir.committer.request(r) }

func (r *residence) schedule(deadline time.Time) { r.dir.committer.schedule(r, deadline) }

// partitionDir is the path of a log's partition directory. The name changes when the log is deleted.
type partitionDir struct {
	parent string
	name   atomic.Pointer[string]
}

func newPartitionDir(parent, name string) *partitionDir {
	f := &partitionDir{parent: parent}
	f.name.Store(&name)
	return f
}

func (f *partitionDir) path() string { return path.Join(f.parent, *f.name.Load()) }

func (f *partitionDir) file(name string) string { return path.Join(f.path(), name) }

func (e *environment) indexRebuilt(s *segment, reason error) {
	e.metrics.indexRebuilds.Inc()
	e.logger.Warn("rebuilt segment indexes", "segment", s.path(logSuffix), "reason", reason)
	if e.events.IndexRebuilt != nil {
		e.events.IndexRebuilt(s.path(logSuffix), reason)
	}
}
