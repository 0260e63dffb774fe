package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// ReadRequest holds the parameters of Log.Read, which returns only whole batches.
type ReadRequest struct {
	// Offset is where the read begins. The result starts with the batch that contains it or, if there is none, the next
	// batch.
	Offset int64
	// MaxBytes limits the result. With AtLeastOne, the first batch is returned even if it is larger (KIP-74).
	MaxBytes   int
	AtLeastOne bool
	// UpTo is the exclusive upper bound of the read: the high watermark or last stable offset for a consumer, or the log
	// end offset for a follower.
	UpTo int64
	// Tally, if set, makes the read only count the available bytes, which it reports in ReadResult.Size and Final.
	Tally *Tally
	// Recheck checks the batches of a sealed segment for corruption even if this process has written or checked them
	// recently. RecheckAll does so in the active segment too.
	Recheck, RecheckAll bool
	// Background makes the corruption check yield to live traffic. The caller must hold no lock.
	Background bool
	// WithAborted asks for ReadResult.Aborted. It has no effect with a Tally.
	WithAborted bool
}

// ReadResult describes consecutive batches of one segment. An empty result means that there are no records to read yet,
// or that the first batch exceeds MaxBytes.
type ReadResult struct {
	// Region is the part of the segment file that contains the batches. It holds a reference on the segment, and must be
	// released exactly once. Releasing an empty region is harmless.
	Region vfs.Region
	// Base offset of the first batch, which may be below ReadRequest.Offset; ReadRequest.Offset if the result is empty.
	FirstOffset int64
	NextOffset  int64 // the offset for the next read
	Size        int
	// Final is set if more records follow in a later segment, so that waiting cannot enlarge the result. It is only set
	// for a request with a Tally.
	Final bool
	// Aborted are the aborted transactions that overlap the batches, ordered by first offset.
	Aborted []AbortedTransaction
}

// Read locates the batches for a fetch. It returns a file region, so that the caller chooses how to send it. A result
// never spans segments, but a segment with no batch at or after the offset is skipped. Batches are first checked for
// corruption, unless this process has written or checked them recently.
func (l *Log) Read(req ReadRequest) (ReadResult, error) { return l.readIntact(req, false) }

// ReadResident is like Read, but returns vfs.ErrNotResident instead of waiting for the disk. This is best effort: it
// samples the pages of the result, and the kernel can evict them at any time.
func (l *Log) ReadResident(req ReadRequest) (ReadResult, error) { return l.readIntact(req, true) }

// readIntact performs a read. If it hits corruption, it retries with smaller size limits to return the intact batches
// before the corrupt one.
func (l *Log) readIntact(req ReadRequest, resident bool) (ReadResult, error) {
	result, err := l.readFrom(req, resident)
	for isCorrupt(err) && req.MaxBytes >= record.HeaderSize {
		req.MaxBytes /= 16
		if shorter, failure := l.readFrom(req, resident); failure == nil && shorter.Size > 0 {
			return shorter, nil
		}
	}
	return result, err
}

// ReadBytes is like Read, but returns a copy of the batches, or nil if there are none.
func (l *Log) ReadBytes(request ReadRequest) ([]byte, error) {
	read, err := l.Read(request)
	if err != nil || read.Size == 0 {
		return nil, err
	}
	defer read.Region.Release()
	batches := make([]byte, read.Size)
	_, err = read.Region.ReadAt(batches, 0)
	return batches, err
}

func (r ReadRequest) needsAborted(result ReadResult) bool {
	return r.WithAborted && r.Tally == nil && result.Size > 0
}

func (l *Log) readFrom(req ReadRequest, resident bool) (ReadResult, error) {
	offset := req.Offset
	if l.hasNothingAt(offset, req.UpTo) {
		return ReadResult{FirstOffset: offset, NextOffset: offset}, nil
	}
	if req.Tally != nil {
		offset = req.Tally.resume(offset)
	}
	var left shortageRetry
	for {
		view, err := l.viewAt(offset)
		if err != nil {
			return ReadResult{}, err
		}
		if offset >= min(req.UpTo, view.logEnd) {
			return ReadResult{FirstOffset: req.Offset, NextOffset: req.Offset}, nil
		}
		var result ReadResult
		if req.Tally != nil {
			result, err = l.count(&view, req, offset, resident)
		} else {
			result, err = view.read(req, offset, resident)
		}
		switch {
		case err == nil && req.needsAborted(result):
			if result, err = l.withAborted(result, view.segment, req.Offset); err != errSegmentRemoved {
				return result, err
			}
		case err == nil:
			return result, nil
		case err == io.EOF && view.nextBase >= 0: // the segment ends in an offset gap, as after compaction
			offset = view.nextBase
		case err == io.EOF:
			return ReadResult{FirstOffset: req.Offset, NextOffset: req.Offset}, nil
		case errors.Is(err, errSegmentRemoved): // the segment was deleted or replaced meanwhile; look the offset up again
		case errors.Is(err, vfs.ErrNotResident):
			return ReadResult{}, err
		case resident && vfs.Shortage(err): // the caller's blocking retry waits for a descriptor
			return ReadResult{}, vfs.ErrNotResident
		case left.wait(err):
		default:
			return ReadResult{}, l.readError(view.segment, err)
		}
	}
}

// hasNothingAt reports, without locking, whether a reader is caught up. This is the common case for consumers that
// poll thousands of idle partitions.
func (l *Log) hasNothingAt(offset, upTo int64) bool {
	return offset >= upTo && offset >= l.logStart.Load() && offset <= l.endOffset.Load() &&
		l.Err() == nil && !l.retired.Load()
}

// segmentView is a snapshot of a segment that a reader can use after releasing Log.mu.
type segmentView struct {
	segment   *segment
	size      int64
	endOffset int64
	nextBase  int64 // base offset of the next segment; −1 for the active segment
	logEnd    int64
	newest    batchPlace // the last batch; its size is 0 if it is unknown
	fresh     freshBytes
	epochs    epochs.History
	headers   headerSums

	file    vfs.File // set by open
	offsets []byte
	times   []byte
	aborted []byte
	maps    *resource[*indexMaps] // the memory-mapped index files; nil if the segment's indexes are still held in memory
}

// viewAt returns a view of the segment that covers an offset.
func (l *Log) viewAt(offset int64) (segmentView, error) {
	if err := l.Err(); err != nil {
		return segmentView{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	start, end := l.logStart.Load(), l.endOffset.Load()
	if offset < start || offset > end {
		return segmentView{}, &RangeError{Partition: l.topicPartition, Offset: offset, Start: start, EndOffset: end}
	}
	if l.closed {
		return segmentView{}, fmt.Errorf("read %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	at := l.segmentIndex(offset)
	if at < 0 {
		return segmentView{}, ErrNotLocal
	}
	return l.viewOf(at), nil
}

// RangeError means that an offset is outside the log's range.
type RangeError struct {
	Partition kafka.TopicPartition
	Offset    int64
	Start     int64 // log start offset
	EndOffset int64
}

// Error prints the offset and the log's range.
func (e *RangeError) Error() string {
	return fmt.Sprintf("offset %d of %s is out of range [%d, %d]", e.Offset, e.Partition, e.Start, e.EndOffset)
}

// Unwrap returns the Kafka error code.
func (e *RangeError) Unwrap() error { return kafka.OffsetOutOfRange }

// segmentIndex returns the index of the last segment whose base offset is at or below offset, or −1 if there is none.
// The caller must hold mu.
func (l *Log) segmentIndex(offset int64) int {
	low, high := 0, len(l.segments)
	for low < high {
		if middle := (low + high) / 2; l.segments[middle].baseOffset <= offset {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low - 1
}

// viewOf returns a view of l.segments[at]. It needs mu.
func (l *Log) viewOf(at int) segmentView {
	found := l.segments[at]
	view := segmentView{
		segment:   found,
		size:      found.state.Size,
		endOffset: found.state.EndOffset,
		nextBase:  -1,
		logEnd:    l.endOffset.Load(),
		fresh:     found.fresh,
		epochs:    l.epochs.entries,
		headers:   found.headers,
	}
	if saved := found.checked.Load(); found.headers.unknown && saved != nil {
		view.headers = saved.Headers
	}
	if l.newest.in == found && l.newest.end() == view.size {
		view.newest = l.newest.batchPlace
	}
	if at+1 < len(l.segments) {
		view.nextBase = l.segments[at+1].baseOffset
	}
	if found.indexes != nil {
		view.offsets, view.times, view.aborted = found.indexes.offsets, found.indexes.times, found.indexes.aborted
	} else {
		view.maps = found.maps.Load()
	}
	return view
}

// acquire takes references on the segment's file and indexes, opening them if necessary. It fails if the segment is
// known to be corrupt.
func (v *segmentView) acquire() error {
	if damage := v.segment.damage.Load(); damage != nil {
		return damage
	}
	return v.open()
}

// open is like acquire, but also accepts a segment that is known to be corrupt.
func (v *segmentView) open() error {
	var err error
	if v.file, err = v.segment.env.files.acquire(&v.segment.data, v.segment); err != nil || v.maps == nil {
		return err
	}
	if err = v.openIndexes(); err != nil {
		v.segment.Release()
	}
	return err
}

// release drops the references on the file and the indexes.
func (v *segmentView) release() {
	v.releaseIndexes()
	v.segment.Release()
}

func (v *segmentView) releaseIndexes() {
	if v.maps != nil {
		v.segment.env.maps.release(v.maps)
		v.offsets, v.times, v.aborted = nil, nil, nil
	}
}

// read serves a request from this segment. io.EOF means that it has no batch at or after the offset.
func (v *segmentView) read(req ReadRequest, offset int64, resident bool) (result ReadResult, err error) {
	err = v.withIndexes(func() (err error) {
		result, err = v.tryRead(req, offset, resident)
		return err
	})
	return result, err
}

// withIndexes calls lookup, and calls it once more if it reports a bad index. The second call uses rebuilt index files
// or, if the indexes are held in memory, no offset index.
func (v *segmentView) withIndexes(lookup func() error) error {
	if err := lookup(); !isBadIndex(err) {
		return err
	}
	v.offsets = nil
	if v.maps != nil {
		v.distrustIndexes()
	}
	return lookup()
}

func (v *segmentView) tryRead(req ReadRequest, offset int64, resident bool) (ReadResult, error) {
	if err := v.open(); err != nil {
		return ReadResult{}, err
	}
	scan := v.segment.env.scan()
	scan.resident = resident
	first, err := v.seek(scan, offset)
	from := first.position
	if !first.holds(offset) { // check the skipped batches too: a corrupt header may have misled the search
		from = scan.start
	}
	var result ReadResult
	if err == nil {
		result, err = v.extent(scan, first, req)
	}
	if err == nil && resident && result.Size > 0 && !v.isResident(result.Region) {
		err = vfs.ErrNotResident
	}
	// Check for corruption even if the result is empty, which a corrupt header can cause. The exception is a first batch
	// that does not fit in the response.
	if to, failure := v.endOfSearch(first, err); failure == nil && (first.size <= int64(req.MaxBytes) || req.AtLeastOne) {
		always := req.RecheckAll || req.Recheck && v.nextBase >= 0
		mode := checkMode{always: always, resident: resident, background: req.Background}
		err = cmp.Or(v.checkUntrusted(from, max(to, first.position+int64(result.Size)), mode), err)
	}
	v.segment.env.put(scan)
	v.releaseIndexes()
	if err != nil || result.Size == 0 {
		v.segment.Release()
	}
	return result, err
}

// batchPlace is the position and header summary of a batch in a segment.
type batchPlace struct {
	position     int64
	size         int64
	baseOffset   int64
	nextOffset   int64
	maxTimestamp int64
}

func (b batchPlace) end() int64 { return b.position + b.size }

func (b batchPlace) holds(offset int64) bool { return b.baseOffset <= offset && offset < b.nextOffset }

// newestBatch locates the last appended batch, so that caught-up readers need not search the file.
type newestBatch struct {
	in *segment
	batchPlace
}

func placeOf(header record.Batch, position int64) batchPlace {
	return batchPlace{
		position:     position,
		size:         int64(header.Size()),
		baseOffset:   header.BaseOffset(),
		nextOffset:   header.NextOffset(),
		maxTimestamp: timestampOf(header),
	}
}

// seek finds the first batch that ends at or after an offset, and positions the scan after it.
func (v *segmentView) seek(scan *batchScan, offset int64) (batchPlace, error) {
	if v.newest.holds(offset) {
		scan.reset(v.file, v.newest.position, v.size)
		scan.position = v.size
		return v.newest, nil
	}
	entry, found, err := v.lookupOffset(offset)
	if err != nil {
		return batchPlace{}, err
	}
	place, err := v.enter(scan, entry, found)
	for err == nil && place.nextOffset <= offset {
		place, err = nextPlace(scan)
	}
	return place, err
}

// enter starts a scan at an index entry, and returns the batch there. If indexed is set, meaning that the entry came
// from the index, it checks that the entry matches that batch.
func (v *segmentView) enter(scan *batchScan, entry offsetEntry, indexed bool) (batchPlace, error) {
	scan.reset(v.file, int64(entry.position), v.size)
	place, err := nextPlace(scan)
	if indexed && (isCorrupt(err) ||
		err == nil && place.nextOffset-1 != v.segment.baseOffset+int64(entry.relative)) {
		return place, v.mismatch(int64(entry.position))
	}
	return place, err
}

// isCorrupt reports whether err wraps a *CorruptError. It does not allocate if err is nil.
func isCorrupt(err error) bool {
	if err == nil {
		return false
	}
	var corrupt *CorruptError
	return errors.As(err, &corrupt)
}

func nextPlace(scan *batchScan) (batchPlace, error) {
	header, position, err := nextInOrder(scan)
	if err != nil {
		return batchPlace{}, err
	}
	return placeOf(header, position), nil
}

// nextInOrder is like batchScan.next, but also checks that the offsets ascend.
func nextInOrder(scan *batchScan) (record.Batch, int64, error) {
	header, position, err := scan.next()
	if err != nil {
		return nil, 0, err
	}
	if header.BaseOffset() < scan.nextOffset {
		return nil, 0, scan.corrupt(position, fmt.Errorf("offset %d after %d", header.BaseOffset(), scan.nextOffset))
	}
	scan.nextOffset = header.NextOffset()
	return header, position, nil
}

// extent returns as many batches as fit the request's limits, starting with first.
func (v *segmentView) extent(scan *batchScan, first batchPlace, req ReadRequest) (ReadResult, error) {
	empty := ReadResult{FirstOffset: req.Offset, NextOffset: req.Offset}
	if first.nextOffset > req.UpTo || first.size > int64(req.MaxBytes) && !req.AtLeastOne {
		return empty, nil
	}
	last, err := v.lastWithin(scan, first, first.position+int64(req.MaxBytes), req.UpTo)
	if err != nil {
		return empty, err
	}
	size := last.end() - first.position
	return ReadResult{
		Region:      vfs.NewRegion(v.file, first.position, size, v.segment),
		FirstOffset: first.baseOffset,
		NextOffset:  last.nextOffset,
		Size:        int(size),
	}, nil
}

// lastWithin returns the last batch that ends within both the file position endPosition and the offset upTo, or first
// if no later batch does. Only the end position and nextOffset of the result are reliable. The scan must be positioned
// after first.
func (v *segmentView) lastWithin(scan *batchScan, first batchPlace, endPosition, upTo int64) (batchPlace, error) {
	if v.endOffset <= upTo && v.size <= endPosition { // the rest of the segment fits, as is usual for a caught-up reader
		return batchPlace{position: v.size, nextOffset: v.endOffset}, nil
	}
	if first.end() >= endPosition {
		return first, nil
	}
	last := first
	entry, found, err := v.lookupBefore(endPosition, upTo)
	if err != nil {
		return last, err
	}
	if found && int64(entry.position) >= first.end() {
		place, err := v.enter(scan, entry, true)
		if err != nil {
			return last, err
		}
		if place.end() > endPosition || place.nextOffset > upTo {
			// The entry's batch begins within the bounds but ends outside them, so the result ends just before it.
			return batchPlace{position: place.position, nextOffset: place.baseOffset}, nil
		}
		last = place
	}
	for {
		place, err := nextPlace(scan)
		if err == io.EOF {
			return last, nil
		}
		if err != nil {
			return last, err
		}
		if place.end() > endPosition || place.nextOffset > upTo {
			return last, nil
		}
		last = place
	}
}

// distrustIndexes forces a rebuild of indexes that do not match the batches.
func (v *segmentView) distrustIndexes() {
	v.segment.dropMaps(v.maps)
	v.maps = v.segment.maps.Load()
}

// dropMaps discards the given index maps so that the next lookup rebuilds the indexes. It does nothing if they are no
// longer the segment's current maps.
func (s *segment) dropMaps(maps *resource[*indexMaps]) {
	if maps != nil && s.maps.CompareAndSwap(maps, &resource[*indexMaps]{}) {
		s.rebuildIndexes.Store(true)
		s.env.maps.remove(maps)
	}
}
