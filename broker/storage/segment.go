package storage

import (
	"math"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// segment is one file of batches with its indexes. It covers the offsets up to the next segment's base offset,
// although its last batch may end earlier after compaction.
type segment struct {
	baseOffset   int64
	log          *Log
	partitionDir *partitionDir
	env          *environment
	// The log file's entry in env.files; the Log holds a reference while the file has unflushed data.
	data     resource[vfs.File]
	writable atomic.Bool // open the log file for writing too; stays set after the segment is sealed
	// maps is the entry in env.maps for a sealed segment's memory-mapped indexes. It is replaced if they turn out to be
	// invalid.
	maps           atomic.Pointer[resource[*indexMaps]]
	offsetEntries  atomic.Int32 // number of entries in a sealed segment's offset index
	timeEntries    atomic.Int32
	abortedEntries atomic.Int32
	rebuildIndexes atomic.Bool // the index files are invalid; the next lookup rebuilds them, unless the segment is corrupt
	indexInterval  int32       // index.interval.bytes when the segment was made or opened
	trusted        trustedSpans
	// rebuilding lets concurrent readers share one rebuild of the indexes. Two would use the same temporary files.
	rebuilding singleflight.Group
	// The segment's checksums; nil until its indexes are written or it is first scrubbed.
	checked         atomic.Pointer[checkState]
	checkUnsaved    atomic.Bool
	damage          atomic.Pointer[CorruptError]
	missing         atomic.Bool  // its file was not found; the operator may restore it
	unreadableSince atomic.Int64 // the environment.uptime at which reads began to fail, or 0: see staysUnreadable
	// scanned is what lookups by timestamp have learned about the records; nil before the first.
	scanned atomic.Pointer[record.Scanned]
	// The bytes [doubtfulFrom, doubtfulTo) were found by recovery and may be only in the page cache: see writeAgain.
	// Log.flushing guards these fields.
	doubtfulFrom, doubtfulTo int64
	// journaled is the log file, held open while only the journal makes some of its bytes durable. lap identifies the
	// journal file with its latest entry. Log.flushing guards both.
	journaled vfs.File
	lap       kafka.UUID

	// The fields below are guarded by Log.mu. The state of a sealed segment is immutable, so a goroutine that has
	// seen it sealed may read it without the lock.

	file     vfs.File // the log file, held open while it has unflushed data; otherwise nil
	state    segmentState
	indexes  *memoryIndexes // nil once a sealed segment's indexes are on disk
	headers  headerSums
	entrySum int64         // bytes since the last index entry
	recent   *recentPlaces // caches batch positions for reads with a Tally; allocated on first use
	fresh    freshBytes
	// flushedSize is the position below which the bytes are known to be durable, in this file or in the journal.
	flushedSize int64
	// guessed is set if state.MaxTimestampOffset is only the last offset of the batch with the largest timestamp.
	guessed bool
	// maxIsRecord is set if state.MaxTimestamp is known not to be a transaction marker's.
	maxIsRecord bool
	// minTimestamp is the smallest record timestamp, if known. It is collected as appends validate the batches, and saves
	// an upload from decoding them again.
	minTimestamp record.Minimum
}

// segmentState holds a segment's offsets, size and timestamps. The state database keeps a copy (store.go).
type segmentState struct {
	EndOffset            int64 // one past the last batch's last offset, or the base offset if the segment is empty
	Size                 int64
	FirstTimestamp       int64 // max timestamp of the first batch, which segment.ms counts from, or −1
	MaxTimestamp         int64
	MaxTimestampLast     int64 // last offset of the first batch with MaxTimestamp, for the time index
	MaxTimestampOffset   int64 // offset of the first record with MaxTimestamp, for ListOffsets
	FirstAppendedAt      int64 // broker time of the first append in Unix ms, or −1 if unknown
	LastAppendedAt       int64
	OffsetEntries        int32 // number of offset index entries; set by segment.saved
	TimeEntries          int32
	AbortedEntries       int32
	Sealed               bool
	NextBaseOffset       int64 // base offset of the next segment, if sealed; at least EndOffset
	maxTimestampPosition int64 // file position of the batch with MaxTimestamp; not saved in the state database
}

// memoryIndexes are the indexes of a segment that is being written, in Kafka's file format. The slices are
// append-only, and truncation replaces them, so readers may keep them after releasing the lock.
type memoryIndexes struct {
	offsets []byte
	times   []byte
	aborted []byte // the transaction index
	// The number of bytes already written to each index file. Unwritten entries only cost a rebuild after a crash.
	offsetsOnDisk int
	timesOnDisk   int
	abortedOnDisk int
}

// newSegment returns an empty segment for the log, without creating any files.
func (l *Log) newSegment(baseOffset int64) *segment {
	s := &segment{
		baseOffset: baseOffset, partitionDir: l.partitionDir(), env: l.env, indexInterval: l.config.IndexIntervalBytes,
		log: l, state: emptyState(baseOffset),
	}
	s.maps.Store(&resource[*indexMaps]{})
	return s
}

// afresh returns an empty copy of the segment, for rebuilding its indexes.
func (s *segment) afresh() *segment {
	empty := &segment{
		baseOffset: s.baseOffset, partitionDir: s.partitionDir, env: s.env, indexInterval: s.indexInterval,
		log: s.log, state: emptyState(s.baseOffset), indexes: &memoryIndexes{},
	}
	empty.maps.Store(&resource[*indexMaps]{})
	return empty
}

func emptyState(baseOffset int64) segmentState {
	return segmentState{
		EndOffset:          baseOffset,
		FirstTimestamp:     record.NoTimestamp,
		MaxTimestamp:       record.NoTimestamp,
		MaxTimestampLast:   -1,
		MaxTimestampOffset: -1,
		FirstAppendedAt:    -1,
		LastAppendedAt:     -1,
	}
}

// open opens the segment's log file. It implements opener for the file cache.
func (s *segment) open() (vfs.File, error) {
	if s.writable.Load() {
		return s.env.openNew(s.env.direct.OpenReadWrite, s.path(logSuffix))
	}
	return s.env.openNew(s.env.direct.Open, s.path(logSuffix))
}

// blockingOpener is an opener that waits for a file descriptor, for work in progress that must not fail.
type blockingOpener segment

func (s *blockingOpener) open() (vfs.File, error) {
	return s.env.fs.OpenReadWrite((*segment)(s).path(logSuffix))
}

// Release drops a reference to the segment's log file, such as the one that a vfs.Region holds.
func (s *segment) Release() { s.env.files.release(&s.data) }

func (s *segment) path(suffix string) string {
	return segmentPath(s.partitionDir.path(), s.baseOffset, suffix)
}

// isFull reports whether an index lacks room for one more batch after the pending ones. A batch may add one entry to
// each index, and sealing adds one to the time index.
func (s *segment) isFull(maxIndexBytes int32, pending int) bool {
	return len(s.indexes.offsets)/offsetEntrySize+pending >= int(maxIndexBytes)/offsetEntrySize ||
		len(s.indexes.times)/timeEntrySize+pending >= int(maxIndexBytes)/timeEntrySize-1
}

// relative converts an offset to the relative form that the indexes store.
func (s *segment) relative(offset int64) int32 { return int32(offset - s.baseOffset) }

func (s *segment) fits(lastOffset int64) bool { return lastOffset-s.baseOffset <= math.MaxInt32 }

// noted holds the fields of a batch that update a segment's state and indexes.
type noted struct {
	size               int64
	baseOffset         int64
	lastOffset         int64
	epoch              kafka.LeaderEpoch
	minTimestamp       record.Minimum
	maxTimestamp       int64
	maxTimestampOffset int64 // offset of the first record with maxTimestamp; lastOffset if guessed
	guessed            bool  // the records were not decoded
	control            bool
}

func newNote(header record.Batch) noted {
	return noted{
		size:               int64(header.Size()),
		baseOffset:         header.BaseOffset(),
		epoch:              header.LeaderEpoch(),
		lastOffset:         header.LastOffset(),
		minTimestamp:       header.HeaderMinimum(),
		maxTimestamp:       timestampOf(header),
		maxTimestampOffset: header.LastOffset(),
		guessed:            true,
		control:            header.IsControl(),
	}
}

// timestampOf returns the largest timestamp of a batch's records. For a batch that compaction has emptied, it ignores
// the header and returns record.NoTimestamp.
func timestampOf(header record.Batch) int64 {
	if header.Count() == 0 {
		return record.NoTimestamp
	}
	return header.MaxTimestamp()
}

// note updates the segment's state and indexes for a batch that was written at its end. Both appends and recovery use
// it, so that a rebuilt index equals the original.
func (s *segment) note(batch noted) {
	position := s.state.Size
	s.headers.add(batch, position, s.state.EndOffset)
	if position == 0 {
		s.state.FirstTimestamp, s.minTimestamp = batch.maxTimestamp, batch.minTimestamp
	}
	s.minTimestamp = s.minTimestamp.With(batch.minTimestamp)
	if batch.maxTimestamp > s.state.MaxTimestamp {
		s.state.MaxTimestamp, s.state.MaxTimestampLast = batch.maxTimestamp, batch.lastOffset
		s.state.MaxTimestampOffset, s.state.maxTimestampPosition = batch.maxTimestampOffset, position
		s.guessed, s.maxIsRecord = batch.guessed, !batch.control
	}
	if s.entrySum > int64(s.indexInterval) {
		s.indexes.offsets = appendOffsetEntry(s.indexes.offsets,
			offsetEntry{relative: s.relative(batch.lastOffset), position: int32(position)})
		s.noteTime()
		s.entrySum = 0
	}
	s.entrySum += batch.size
	s.state.Size += batch.size
	s.state.EndOffset = batch.lastOffset + 1
}

// noteTime adds the segment's largest timestamp so far to the time index, unless it is already indexed.
func (s *segment) noteTime() {
	if s.state.MaxTimestampLast >= 0 {
		s.indexes.times = maybeAppendTime(s.indexes.times,
			timeEntry{timestamp: s.state.MaxTimestamp, relative: s.relative(s.state.MaxTimestampLast)})
	}
}

// noteAborted adds a transaction whose abort marker is in this segment to the transaction index.
func (s *segment) noteAborted(aborted AbortedTransaction) {
	s.indexes.aborted = appendTxnEntry(s.indexes.aborted, aborted)
}

// sealAborted updates abortedEntries after the transaction index of a sealed segment was rebuilt.
func (s *segment) sealAborted() {
	if s.state.Sealed && s.indexes != nil {
		s.abortedEntries.Store(int32(len(s.indexes.aborted) / txnEntrySize))
	}
}

// seal marks the segment as sealed, and adds a final time index entry for its largest timestamp.
func (s *segment) seal(nextBaseOffset int64) {
	s.noteTime()
	s.offsetEntries.Store(int32(len(s.indexes.offsets) / offsetEntrySize))
	s.timeEntries.Store(int32(len(s.indexes.times) / timeEntrySize))
	s.abortedEntries.Store(int32(len(s.indexes.aborted) / txnEntrySize))
	s.state.Sealed, s.state.NextBaseOffset = true, nextBaseOffset
}

// indexBytes returns the size of the offset index or the time index, whichever is larger. The caller must hold Log.mu.
func (s *segment) indexBytes() int64 {
	state := s.saved()
	return max(int64(state.OffsetEntries)*offsetEntrySize, int64(state.TimeEntries)*timeEntrySize)
}

// saved returns the segment's state for the state database, including its index entry counts. The caller must hold
// Log.mu.
func (s *segment) saved() segmentState {
	state := s.state
	state.OffsetEntries, state.TimeEntries = s.offsetEntries.Load(), s.timeEntries.Load()
	state.AbortedEntries = s.abortedEntries.Load()
	if s.indexes != nil {
		state.OffsetEntries = int32(len(s.indexes.offsets) / offsetEntrySize)
		state.TimeEntries = int32(len(s.indexes.times) / timeEntrySize)
		state.AbortedEntries = int32(len(s.indexes.aborted) / txnEntrySize)
	}
	return state
}
