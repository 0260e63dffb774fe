package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// recovery holds the state needed to open a log. It relies on the saved flushed offset, a lower bound of what was
// synced. Data below that offset must be complete: if it is corrupt or missing, the log is not silently truncated, and
// stays offline unless the damage is in a segment that needs no scan. At or above that offset, a power loss may have
// kept any subset of blocks, so the log is truncated at the first bad batch.
//
// A segment is trusted without a scan if it was sealed and flushed and its file size is unchanged. After a clean
// shutdown, so is the active segment. From the first untrusted segment on, segments are scanned to verify their
// checksums and rebuild their indexes.
type recovery struct {
	log       *Log
	clean     bool
	displaced displacement
	saved     savedState
	states    map[int64]segmentState
	checks    map[int64]*checkState
	producers []savedProducers
	// savedEpochs holds the leader epochs that the last clean shutdown saved in the state database, if any.
	savedEpochs epochs.History
	now         int64

	opened  []*segment
	end     int64 // end offset of the last valid batch so far
	scanned int   // index in opened of the first scanned segment, or len(opened)
	// unindexedFrom is the base offset of the first segment whose transaction index must be rebuilt.
	unindexedFrom int64
	lastEpoch     kafka.LeaderEpoch
	epochs        epochs.History // the leader epochs found in the scanned segments
	lastBatches   []int64        // for each of those epochs, the base offset of its last batch
	cut           *RecoveryCut
}

type segmentFile struct {
	baseOffset int64
	size       int64
	missing    bool // only the saved state knows the segment
}

// open loads a log from disk, before any other goroutine can use it. saved is its state from the state database. If
// that is nil, all segments are scanned.
func (l *Log) open(clean bool, displaced displacement, saved *savedLog) error {
	if saved == nil {
		saved = &savedLog{}
	}
	if saved.err != nil {
		return saved.err
	}
	r := &recovery{
		log: l, clean: clean && displaced == inPlace, saved: saved.state, states: saved.segments, producers: saved.producers,
		savedEpochs: saved.epochs, lastEpoch: kafka.NoLeaderEpoch, now: l.NowMs(),
		unindexedFrom: math.MaxInt64, displaced: displaced, checks: saved.checks,
	}
	l.epochsSaved = saved.epochs != nil
	l.loadCleaned(saved)
	if r.states == nil {
		r.states = map[int64]segmentState{}
	}
	if err := r.finishRewrites(saved.rewrites); err != nil {
		return err
	}
	files, err := r.listFiles()
	if err != nil {
		return err
	}
	if err := r.openSegments(files); err != nil {
		r.abandon()
		return err
	}
	err = r.putInService()
	if err == nil && r.states[r.last().baseOffset].Sealed {
		err = l.saveReopened(r.last())
	}
	if err != nil {
		r.abandon()
		return err
	}
	r.report()
	return nil
}

// abandon closes the opened segments of a log that could not be recovered.
func (r *recovery) abandon() {
	for _, s := range r.opened {
		r.log.dropSegment(s)
	}
}

func (l *Log) loadSavedState() (savedState, error) {
	data, err := l.env.store.Get(l.keys.kind(checkpointKind))
	if err != nil || data == nil {
		return savedState{}, err
	}
	return parseSavedState(data)
}

// listFiles lists the segments in the partition directory, oldest first. It also removes what a crash left behind:
// temporary and deleted files, segments below the local log start, and indexes without a log file.
func (r *recovery) listFiles() ([]segmentFile, error) {
	l := r.log
	names, err := l.env.fs.List(l.partitionDir().path())
	if err != nil {
		return nil, err
	}
	if r.displaced == inPlace { // otherwise the journal of an offline log directory may still have entries
		l.generation = generationIn(names)
	}
	var files []segmentFile
	for _, name := range names {
		if strings.HasSuffix(name, vfs.TempSuffix) || strings.HasSuffix(name, deletedFileSuffix) ||
			strings.HasSuffix(name, cleanedSuffix) {
			if err := l.env.fs.Remove(l.partitionDir().file(name)); err != nil {
				return nil, err
			}
			continue
		}
		baseOffset, ok := parseSegmentName(name, logSuffix)
		if !ok {
			continue
		}
		info, err := l.env.fs.Stat(l.partitionDir().file(name))
		if err != nil {
			return nil, err
		}
		files = append(files, segmentFile{baseOffset: baseOffset, size: info.Size()})
	}
	slices.SortFunc(files, func(a, b segmentFile) int { return cmp.Compare(a.baseOffset, b.baseOffset) })
	for len(files) > 1 && files[1].baseOffset <= r.saved.LocalStart {
		l.removeFiles(files[0].baseOffset)
		files = files[1:]
	}
	files = r.withMissing(files) // their indexes stay: the aborted transactions may concern earlier segments
	return files, r.removeOrphans(names, files)
}

// removeOrphans removes indexes without a log file.
func (r *recovery) removeOrphans(names []string, files []segmentFile) error {
	l := r.log
	for _, name := range names {
		for _, suffix := range []string{offsetIndexSuffix, timeIndexSuffix, txnIndexSuffix} {
			baseOffset, ok := parseSegmentName(name, suffix)
			if !ok || slices.ContainsFunc(files, func(f segmentFile) bool { return f.baseOffset == baseOffset }) {
				continue
			}
			if err := l.env.fs.Remove(l.partitionDir().file(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// openSegments opens the files in order and decides where the log begins and ends.
func (r *recovery) openSegments(files []segmentFile) error {
	if err := r.checkStart(files); err != nil {
		return err
	}
	for i, file := range files {
		if i == 0 {
			r.end = file.baseOffset
		} else if gap, err := r.checkBound(file); err != nil {
			return err
		} else if gap {
			r.log.dir().markTruncated(false)
			return r.cutHere(files[i-1].baseOffset, r.last().state.Size, 0, files[i:], "the next segment does not start here")
		}
		bad, err := r.openSegment(file, files[i+1:])
		if err != nil {
			return err
		}
		if bad != nil {
			return r.cutHere(file.baseOffset, bad.Position, file.size-bad.Position, files[i+1:], bad.Err.Error())
		}
	}
	return r.checkEnd()
}

func (r *recovery) last() *segment { return r.opened[len(r.opened)-1] }

// checkStart returns a *MissingError if the oldest segments are missing, and were neither deleted nor uploaded. A log
// saves its start before it deletes a segment, so after a crash this also applies above the saved flushed offset.
func (r *recovery) checkStart(files []segmentFile) error {
	if len(files) == 0 {
		r.end = max(r.saved.LocalStart, r.saved.LogStartOffset)
		return nil
	}
	wanted, found := max(r.saved.LocalStart, r.saved.LogStartOffset), files[0].baseOffset
	if r.clean || r.saved == (savedState{}) { // the log ended at the flushed offset, or nothing is known about it
		found = min(found, r.saved.FlushedOffset)
	}
	if found > max(wanted, r.log.remoteEnd()) {
		return &MissingError{PartitionDir: r.log.partitionDir().path(), Start: wanted, EndOffset: found}
	}
	return nil
}

// checkBound checks that a segment file starts where the previous segment ends, or where that segment's saved state
// expects it to, as after compaction. If it does not:
//   - if all flushed records have been found already, gap is true, and the caller truncates the log;
//   - if the missing offsets are in the bucket, the earlier local segments are deleted;
//   - otherwise it returns an error.
func (r *recovery) checkBound(file segmentFile) (gap bool, err error) {
	before := r.last()
	state, known := r.states[before.baseOffset]
	complete := known && state.Sealed && state.EndOffset == r.end && state.Size == before.state.Size
	switch {
	case file.baseOffset == r.end || complete && file.baseOffset == state.NextBaseOffset:
		r.end = file.baseOffset
		if !before.state.Sealed { // the segment was scanned
			before.seal(file.baseOffset)
		}
		return false, nil
	case r.end >= r.saved.FlushedOffset:
		return true, nil
	case file.baseOffset > r.end && file.baseOffset <= r.log.remoteEnd():
		r.giveUp()
		r.end = file.baseOffset
		return false, nil
	case file.baseOffset > r.end:
		return false, &MissingError{PartitionDir: r.log.partitionDir().path(), Start: r.end, EndOffset: file.baseOffset}
	}
	return false, &CorruptError{File: before.path(logSuffix), Position: before.state.Size, Err: fmt.Errorf(
		"its batches end at offset %d but the next segment starts at %d", r.end, file.baseOffset)}
}

// giveUp deletes the segments opened so far. It is used when the offsets that follow them are missing locally, and the
// bucket holds both these segments' records and the missing ones.
func (r *recovery) giveUp() {
	for _, s := range r.opened {
		r.log.dropSegment(s)
		r.log.removeFiles(s.baseOffset)
	}
	r.opened, r.scanned, r.epochs, r.lastBatches = nil, 0, nil, nil
}

// checkEnd returns a *MissingError if flushed records are missing at the end of the log. If the bucket holds all
// flushed records, it restarts the log empty at the remote end offset instead.
func (r *recovery) checkEnd() error {
	remoteEnd := r.log.remoteEnd()
	if r.end >= r.saved.FlushedOffset && (len(r.opened) > 0 || r.end >= remoteEnd) {
		return nil
	}
	if r.saved.FlushedOffset <= remoteEnd {
		r.giveUp()
		r.end = remoteEnd
		return nil
	}
	return &MissingError{PartitionDir: r.log.partitionDir().path(), Start: r.end, EndOffset: r.saved.FlushedOffset}
}

// scanSegment reads a segment's batches, verifies their checksums, and rebuilds its indexes. If it finds a bad batch at
// or above the flushed offset, it truncates the file there and returns the location as bad. A bad batch below that
// offset is an error.
func (r *recovery) scanSegment(s *segment, size int64, following []segmentFile) (bad *CorruptError, err error) {
	file, err := r.log.openBlocking(s)
	if err != nil {
		return nil, err
	}
	s.indexes = &memoryIndexes{}
	r.unindexedFrom = min(r.unindexedFrom, s.baseOffset)
	if err := r.log.removeTransactionIndex(s); err != nil {
		return nil, err
	}
	scan := r.log.env.bigScan()
	defer r.log.env.put(scan)
	scan.reset(file, 0, size)
	doubtful := size // data from this position on may be only in the page cache
	for err == nil {
		position := s.state.Size
		if err = r.scanBatch(s, scan, following); err == nil && r.end > r.saved.FlushedOffset {
			doubtful = min(doubtful, position)
		}
	}
	switch {
	case err == io.EOF:
	case errors.As(err, &bad):
		if r.end < r.saved.FlushedOffset {
			bad.Start, bad.EndOffset = r.end, r.saved.FlushedOffset
			if len(following) > 0 {
				bad.EndOffset = min(bad.EndOffset, following[0].baseOffset)
			}
			return nil, bad
		}
		r.log.dir().markTruncated(len(following) == 0 && errors.Is(bad, record.ErrShort))
		if err := file.Truncate(bad.Position); err != nil {
			return nil, fmt.Errorf("truncate %s: %w", file.Name(), err)
		}
	default:
		return nil, err
	}
	s.doubtfulFrom, s.doubtfulTo = doubtful, s.state.Size
	r.finishScan(s, file)
	return bad, nil
}

// writeAgain rewrites the bytes [doubtfulFrom, doubtfulTo) unchanged. After a failed sync, the kernel keeps the
// unwritten pages but marks them clean, so another sync succeeds without writing them. A restarted process cannot
// tell whether that has happened. This runs in the first flush, which can wait if the disk is full: some file systems
// need free space to overwrite data.
func (s *segment) writeAgain(file vfs.File) error {
	if s.doubtfulFrom >= s.doubtfulTo {
		return nil
	}
	buffer := make([]byte, min(s.doubtfulTo-s.doubtfulFrom, recoveryBufferSize))
	for s.doubtfulFrom < s.doubtfulTo {
		part := buffer[:min(int64(len(buffer)), s.doubtfulTo-s.doubtfulFrom)]
		n, err := file.ReadAt(part, s.doubtfulFrom)
		if n < len(part) {
			return fmt.Errorf("reread %s: %w", file.Name(), cmp.Or(err, io.ErrUnexpectedEOF))
		}
		if _, err := file.WriteAt(part, s.doubtfulFrom); err != nil {
			return fmt.Errorf("rewrite %s: %w", file.Name(), err)
		}
		s.doubtfulFrom += int64(len(part))
	}
	return nil
}

// scanBatch validates the next batch and adds it to the segment's indexes. It returns io.EOF at the end of the segment,
// and a *CorruptError for a bad batch.
func (r *recovery) scanBatch(s *segment, scan *batchScan, following []segmentFile) error {
	header, position, err := scan.next()
	if err != nil {
		return err
	}
	nextOffset, epoch := header.NextOffset(), header.LeaderEpoch()
	switch {
	case header.BaseOffset() < r.end || header.BaseOffset() < s.baseOffset:
		return scan.corrupt(position, fmt.Errorf("offset %d after %d", header.BaseOffset(), r.end))
	case !s.fits(nextOffset - 1):
		return scan.corrupt(position, fmt.Errorf("offset %d is too far from the segment's base offset", nextOffset-1))
	case epoch < r.lastEpoch:
		return scan.corrupt(position, fmt.Errorf("leader epoch %d after %d", epoch, r.lastEpoch))
	}
	note := newNote(header)
	if err := scan.verify(header, position); err != nil {
		return err
	}
	if err := r.checkJump(s, scan, note, position, following); err != nil {
		return err
	}
	if epoch > r.lastEpoch {
		r.epochs = append(r.epochs, epochs.Start{Epoch: epoch, StartOffset: note.baseOffset})
		r.lastEpoch = epoch
	}
	if n := len(r.epochs); n > 0 {
		r.lastBatches = append(r.lastBatches[:n-1], note.baseOffset)
	}
	s.note(note)
	r.end = nextOffset
	return nil
}

// finishScan sets the state that batch headers lack: the offset of the largest timestamp, and the append times.
func (r *recovery) finishScan(s *segment, file vfs.File) {
	s.findMaxTimestampOffset(file)
	state, known := r.states[s.baseOffset]
	if s.state.Size == 0 && !state.Sealed {
		return
	}
	s.state.FirstAppendedAt, s.state.LastAppendedAt = r.now, r.now // the real append times cannot be later than now
	if known && state.FirstAppendedAt >= 0 {
		s.state.FirstAppendedAt, s.state.LastAppendedAt = state.FirstAppendedAt, state.LastAppendedAt
		if s.state.Size != state.Size { // changed since its state was saved; retention must not overestimate its age
			s.state.LastAppendedAt = max(state.LastAppendedAt, r.now)
		}
	}
}

// findMaxTimestampOffset sets MaxTimestampOffset to the offset of the first record with the segment's largest
// timestamp, by decoding the batch that contains it.
func (s *segment) findMaxTimestampOffset(file vfs.File) {
	s.guessed = false
	if s.state.MaxTimestampLast < 0 {
		return
	}
	s.state.MaxTimestampOffset = s.state.MaxTimestampLast // the fallback if the batch cannot be read
	prefix := make([]byte, record.PrefixSize)
	if n, _ := file.ReadAt(prefix, s.state.maxTimestampPosition); n < len(prefix) {
		return
	}
	size, err := record.SizeOf(prefix)
	if err != nil {
		return
	}
	batch, err := readBatch(file, s.state.maxTimestampPosition, size)
	if err != nil {
		return
	}
	if found, ok, err := s.firstAtOrAfter(batch, s.state.MaxTimestamp, 0); ok && err == nil {
		s.state.MaxTimestampOffset = found.Offset
	}
}

// cutHere records in r.cut that recovery ends the log at a position in a segment, which drops bytes of it. It removes
// the following segments, and then checks the log's end.
func (r *recovery) cutHere(baseOffset, position, bytes int64, following []segmentFile, reason string) error {
	l := r.log
	r.cut = &RecoveryCut{
		TopicPartition: l.topicPartition, Offset: r.end, Reason: reason, SegmentsRemoved: len(following),
		File: path.Base(segmentPath(l.partitionDir().path(), baseOffset, logSuffix)), Position: position, Bytes: bytes,
	}
	for _, file := range slices.Backward(following) {
		r.cut.Bytes += file.size
		if err := l.removeFromTail(file.baseOffset); err != nil {
			return err
		}
		l.removeFiles(file.baseOffset)
	}
	return r.checkEnd()
}

func (r *recovery) report() {
	if r.cut == nil {
		return
	}
	l := r.log
	l.env.metrics.recoveryCutBytes.Add(float64(r.cut.Bytes))
	l.env.logger.Warn("truncated log during recovery from an unclean shutdown", "partition", l.topicPartition.String(),
		"end_offset", r.cut.Offset, "flushed_offset", r.saved.FlushedOffset, "file", r.cut.File,
		"position", r.cut.Position, "bytes", r.cut.Bytes, "segments", r.cut.SegmentsRemoved, "reason", r.cut.Reason)
	if l.env.events.RecoveryCut != nil {
		l.env.events.RecoveryCut(*r.cut)
	}
}
