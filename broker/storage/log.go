package storage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// Log is the local log of one partition: its segments in offset order, of which the last is active, and their state. It
// is safe for concurrent use.
//
// Its offsets are ordered as follows. They normally only advance, but a truncation, RestoreLogStart or SetAttached can
// lower them.
//
//	log start ≤ local log start ≤ last stable ≤ high watermark ≤ log end
//
// The flushed offset is at or below the log end. Under FlushGroup, the high watermark does not advance past the flushed
// offset.
type Log struct {
	topicPartition   kafka.TopicPartition
	id               kafka.TopicID
	keys             logKeys
	env              *environment
	at               atomic.Pointer[residence] // the log's location; changed only while holding swapping, flushing and mu
	policy           atomic.Int32              // holds a FlushPolicy
	onFlush          atomic.Pointer[func(flushedOffset int64)]
	offline          atomic.Pointer[offlineError]
	unsaved          atomic.Bool // something may have changed since the last saveCheckpoint
	retired          atomic.Bool // mirrors the closed field, for reads without mu
	suspect          atomic.Bool // a segment was found damaged or missing: see corrupt.go
	failedReads      atomic.Int64
	checksUnsaved    atomic.Bool // some segment's checksums have yet to be written to the state database
	needsRemoteState atomic.Bool // the log awaits leader epochs and producer state from the bucket: see recall.go
	// The log start offset has moved back, and the older leader epochs are missing: see recallepochs.go.
	lacksEpochs atomic.Bool
	discarded   atomic.Pointer[discardedRange]

	// The following fields are atomic, so that they can be read without mu.
	logStart      atomic.Int64
	visibleStart  atomic.Int64 // records below this offset are hidden; set from the metadata (see visible.go)
	localStart    atomic.Int64 // base offset of the oldest local segment
	endOffset     atomic.Int64
	highWatermark atomic.Int64
	stableBound   atomic.Int64 // first offset of the oldest unstable transaction, or noUnstable
	flushedOffset atomic.Int64
	size          atomic.Int64
	firstEpoch    atomic.Int32 // the epoch last recorded by MarkFirstEpoch
	uploadsHeld   atomic.Bool  // uploads are paused; see HoldUploads
	cleaned       atomic.Pointer[[copies]Cleaned]

	unsyncedStarts atomic.Int32 // number of log start offset changes that are not yet durable

	// flushing is a semaphore that serializes flushes, truncations and the removal of the log. These wait for the
	// disk, so they cannot hold mu throughout.
	flushing chan struct{}
	// swapping is a semaphore held while segments and their files are removed or replaced. It is taken before
	// flushing.
	swapping chan struct{}
	// leadershipLock is a semaphore held during leadership changes, and while a follower modifies the log. It is taken
	// after flushing.
	leadershipLock chan struct{}
	// saving is a semaphore held throughout saveCheckpoint, so that older state never overwrites newer state in the state
	// database. It is taken after leadershipLock, and guards saved and savedActive.
	saving      chan struct{}
	saved       savedState // the last saved state
	savedActive segmentState

	mu         sync.Mutex // guards the fields below, and the segment fields that say so
	config     Config
	leads      bool
	truncating bool              // a truncation is in progress and blocks appends
	epoch      kafka.LeaderEpoch // the current leader epoch, as leader or follower
	segments   []*segment        // ascending; the last is active; empty only for NewAttached
	newest     newestBatch
	epochs     leaderEpochs
	// announcedEpochs is the history to write to the epoch file, while that history is ahead of the epochs field.
	// Otherwise it is nil. See adoptepochs.go.
	announcedEpochs      epochs.History
	gap                  gap
	producers            *producerState
	closing              bool // the next flush writes the active segment's indexes, too
	closed               bool
	rolled               int64 // base offset of a new segment that reportRolled has yet to report, or nothingRolled
	unflushedFrom        int   // index of the first segment that is not wholly flushed
	unflushedMessages    int64 // records appended since the last flush began
	unflushedBytes       int64 // bytes appended since the last flush began
	flushScheduled       bool  // a deadline for the next flush is set
	epochsStale          int64 // the epoch file lags behind from this offset on; epochsCurrent if it does not
	epochsSaved          bool  // a clean shutdown saved the leader epochs in the state database
	partitionDirUnsynced bool  // a new file's directory entry may not be durable
	parentUnsynced       bool  // the partition directory's own entry may not be durable
	pendingStates        []pendingState
	unflushedSince       time.Time // when the first of unflushedBytes was appended
	// generation identifies the log's journal entries, and is zero if it has none; see journalflush.go. It is changed
	// while holding flushing too.
	generation kafka.UUID
}

// noUnstable is the value of Log.stableBound when no transaction is unstable. It is larger than any offset.
const noUnstable = int64(^uint64(0) >> 1)

// offlineError holds the error that took a log or log directory offline.
type offlineError struct{ err error }

// pendingState is the state of a sealed segment that is saved only after the segment is flushed, so that the state
// database is never ahead of the log.
type pendingState struct {
	segment   *segment
	producers producerCheckpoint // the producer state at the next segment's base offset
	endsInGap bool               // the next segment's base offset is above this one's end offset
}

// TopicPartition returns the log's partition.
func (l *Log) TopicPartition() kafka.TopicPartition { return l.topicPartition }

// TopicID returns the id of the log's topic.
func (l *Log) TopicID() kafka.TopicID { return l.id }

// Dir is the log directory that holds the log.
func (l *Log) Dir() string { return l.dir().path }

// DirectoryID is the id of the log directory that holds the log.
func (l *Log) DirectoryID() kafka.UUID { return l.dir().id }

// LogStartOffset returns the first offset of the partition, whether local or remote.
func (l *Log) LogStartOffset() int64 { return l.logStart.Load() }

// LocalLogStartOffset is the first offset that is on local disk.
func (l *Log) LocalLogStartOffset() int64 { return max(l.localStart.Load(), l.logStart.Load()) }

// EndOffset is the offset that the next record will get, unless AppendOptions.Ceiling is higher.
func (l *Log) EndOffset() int64 { return l.endOffset.Load() }

// HighWatermark is the offset below which consumers read.
func (l *Log) HighWatermark() int64 { return l.highWatermark.Load() }

// LastStableOffset returns the offset below which read_committed consumers read. It is at least the log start offset,
// which may have advanced into an open transaction.
func (l *Log) LastStableOffset() int64 {
	start := l.logStart.Load()
	return max(start, min(l.highWatermark.Load(), l.stableBound.Load()))
}

// FlushedOffset returns the offset below which all records survive a power loss.
func (l *Log) FlushedOffset() int64 { return l.flushedOffset.Load() }

// Size is the number of bytes in the local segments.
func (l *Log) Size() int64 { return l.size.Load() }

// Policy is the log's flush policy.
func (l *Log) Policy() FlushPolicy { return FlushPolicy(l.policy.Load()) }

// SetPolicy changes the flush policy, such as when the partition's ISR shrinks or expands.
func (l *Log) SetPolicy(policy FlushPolicy) {
	l.policy.Store(int32(policy))
	if policy == FlushGroup {
		l.RequestFlush()
	}
}

// SetConfig replaces the log's settings. It does not affect records that were already appended.
func (l *Log) SetConfig(config Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config = config.withDefaults()
}

// OnFlush sets the function that receives the flushed offset after each flush, replacing any previous one. It may be
// called while Log.flushing is held, but never while mu is. Calls may overlap.
func (l *Log) OnFlush(fn func(flushedOffset int64)) { l.onFlush.Store(&fn) }

// Err returns why the log is offline, with the code KAFKA_STORAGE_ERROR, or nil if it is online.
func (l *Log) Err() error {
	if offline := l.offline.Load(); offline != nil {
		return offline.err
	}
	return l.dir().err()
}

// fail takes the log offline. Err keeps returning the first error.
func (l *Log) fail(err error) error {
	err = storageError(fmt.Sprintf("log %s is offline", l.topicPartition), err)
	if l.offline.CompareAndSwap(nil, &offlineError{err: err}) {
		l.env.logger.Error("log went offline", "partition", l.topicPartition.String(), "err", err)
		l.env.metrics.offlineLogs.Inc()
		if l.env.events.LogOffline != nil {
			l.env.events.LogOffline(l.topicPartition, err)
		}
	}
	return err
}

// SetHighWatermark moves the high watermark forward, as far as the log end and, under FlushGroup, the flushed offset
// allow, and returns its new value.
func (l *Log) SetHighWatermark(highWatermark int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	highWatermark = min(highWatermark, l.endOffset.Load())
	if l.Policy() == FlushGroup {
		highWatermark = min(highWatermark, l.flushedOffset.Load())
	}
	// During a truncation, the log end offset may still be too high.
	if highWatermark <= l.highWatermark.Load() || l.truncating {
		return l.highWatermark.Load()
	}
	l.publishHighWatermark(highWatermark)
	return highWatermark
}

// publishHighWatermark sets the high watermark. It updates stableBound first, so that the last stable offset never
// passes an undecided transaction. It needs mu.
func (l *Log) publishHighWatermark(highWatermark int64) {
	l.publishStableBound(highWatermark)
	l.highWatermark.Store(highWatermark)
	l.unsaved.Store(true)
}

// publishStableBound recomputes stableBound. It needs mu. A follower ignores an open transaction whose records are all
// deleted: a leader that replicated the log after the deletion does not know the transaction, and would never abort it
// if it is orphaned.
func (l *Log) publishStableBound(highWatermark int64) {
	var deletedBelow int64
	if !l.leads {
		deletedBelow = l.logStart.Load()
	}
	bound, found := l.producers.firstUnstable(highWatermark, deletedBelow, l.endOffset.Load())
	if !found {
		bound = noUnstable
	} else if bound == l.gap.end { // no batch lies in the skipped offsets, so a consumer could never reach gap.end
		bound = l.gap.start
	}
	l.stableBound.Store(bound)
}

// LatestEpoch returns the newest epoch in the leader epoch cache, or −1 if the cache is empty.
func (l *Log) LatestEpoch() kafka.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.entries.Latest()
}

// EpochAt returns the leader epoch of the record at an offset, or −1 if the leader epoch cache has no entry at or below
// it.
func (l *Log) EpochAt(offset int64) kafka.LeaderEpoch {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.entries.At(offset)
}

// Epochs returns the leader epochs from the log start offset on, including remote ones. The caller must not modify
// them.
func (l *Log) Epochs() epochs.History {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.entries
}

// EpochsAndEnd returns Epochs and EndOffset as of the same moment.
func (l *Log) EpochsAndEnd() (epochs.History, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.entries, l.endOffset.Load()
}

// EndOffsetForEpoch returns where an epoch ends, as OffsetForLeaderEpoch does.
func (l *Log) EndOffsetForEpoch(epoch kafka.LeaderEpoch) epochs.End {
	history, end := l.EpochsAndEnd()
	return history.EndOf(epoch, end)
}

// active returns the active segment. The caller must hold mu.
func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }
