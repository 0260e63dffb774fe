package storage

import (
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// segmentReadSize is the size of a SegmentReader's reads. Larger reads gain nothing. The buffer grows for a larger
// batch.
const segmentReadSize = 1 << 20

// segmentReadAhead is how far a SegmentReader reads ahead. Processing takes about as long as reading, so the two
// should overlap.
const segmentReadAhead = 8 << 20

// SegmentReader reads the batches of a sealed segment in order and verifies their checksums, for a rewrite. It holds a
// reference to the segment, and is not safe for concurrent use.
type SegmentReader struct {
	log      *Log
	view     segmentView
	file     vfs.File // the view's file, read in throttled steps
	position int64    // file position of unread[0]
	ahead    int64    // the file position up to which readahead was requested
	unread   []byte   // the bytes in buffer that are not yet consumed
	buffer   []byte
}

// OpenSegment opens the sealed segment with a base offset. It returns OFFSET_OUT_OF_RANGE if there is none.
func (l *Log) OpenSegment(baseOffset int64) (*SegmentReader, error) {
	view, err := l.sealedView(baseOffset)
	if err != nil {
		return nil, err
	}
	if err := view.acquireChecked(); err != nil {
		if err == errSegmentRemoved {
			return nil, fmt.Errorf("segment %d of %s no longer exists: %w", baseOffset, l.topicPartition, kafka.OffsetOutOfRange)
		}
		return nil, l.readError(view.segment, err)
	}
	return &SegmentReader{log: l, view: view, file: l.env.heavy.File(view.file)}, nil
}

// Next returns the next batch, which is valid until the next call, or io.EOF at the end of the segment. If it finds
// corruption, it marks the segment as corrupt and returns a *CorruptError.
func (r *SegmentReader) Next() (record.Batch, error) {
	if r.position == r.view.size {
		return nil, io.EOF
	}
	batch, err := r.next()
	if err != nil {
		return nil, r.log.readError(r.view.segment, err)
	}
	r.unread = r.unread[len(batch):]
	r.position += int64(len(batch))
	return batch, nil
}

func (r *SegmentReader) next() (record.Batch, error) {
	prefix, err := r.peek(record.PrefixSize)
	if err != nil {
		return nil, err
	}
	size, err := record.SizeOf(prefix)
	if err != nil {
		return nil, r.corrupt(err)
	}
	data, err := r.peek(size)
	if err != nil {
		return nil, err
	}
	batch := record.Batch(data)
	if err := batch.VerifyCRC(); err != nil {
		return nil, r.corrupt(err)
	}
	return batch, nil
}

// peek returns the next size bytes without consuming them.
func (r *SegmentReader) peek(size int) ([]byte, error) {
	if size <= len(r.unread) {
		return r.unread[:size:size], nil
	}
	left := r.view.size - r.position
	if int64(size) > left {
		return nil, r.corrupt(fmt.Errorf("batch of %d bytes with only %d bytes left: %w", size, left, record.ErrShort))
	}
	if want := int(min(left, max(int64(size), segmentReadSize))); want > cap(r.buffer) {
		r.buffer = make([]byte, want)
	}
	kept := copy(r.buffer[:cap(r.buffer)], r.unread)
	r.readAhead()
	want := int(min(left, int64(cap(r.buffer))))
	n, err := r.file.ReadAt(r.buffer[kept:want], r.position+int64(kept))
	if n < want-kept {
		return nil, fmt.Errorf("read %s at %d: %w", r.view.file.Name(), r.position, noEOF(err))
	}
	r.unread = r.buffer[:want]
	return r.unread[:size:size], nil
}

// readAhead requests more readahead once half of the window is consumed, unless live traffic needs the disk.
func (r *SegmentReader) readAhead() {
	if r.log.env.heavy.Shared() || r.ahead-r.position > segmentReadAhead/2 || r.ahead == r.view.size {
		return
	}
	from := max(r.ahead, r.position)
	r.ahead = min(r.position+segmentReadAhead, r.view.size)
	vfs.ReadAhead(r.view.file, from, r.ahead-from)
}

// noEOF returns the error for a short read: it converts nil and io.EOF to io.ErrUnexpectedEOF.
func noEOF(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (r *SegmentReader) corrupt(reason error) error {
	return &CorruptError{File: r.view.file.Name(), Position: r.position, Err: reason}
}

// Close releases the segment. Call it once.
func (r *SegmentReader) Close() { r.view.release() }
