package rewrite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// Source reads the batches of a segment object in order. It is not safe for concurrent use, and must be closed.
type Source struct {
	log     *Log
	key     string
	tail    *segment.Tail // nil until it is read
	fetch   func() (block, error)
	release func()

	end    int64  // position after the current block
	last   bool   // true if the current block is the object's last
	rest   []byte // the unread bytes of the current block
	joined []byte // a batch that spans blocks
	err    error  // the last error from fetch
}

// source returns a Source for one object. It sends no request until the first batch is read.
func (r *Rewriter) source(ctx context.Context, object Stored, how reading) *Source {
	var blocks *stream
	return &Source{
		key: object.Key.String(), tail: object.tail, end: how.position,
		fetch: func() (block, error) {
			if blocks == nil {
				blocks = r.newStream(ctx, limit.Each([]Stored{object}), how)
			}
			return blocks.next()
		},
		release: func() { blocks.close() },
	}
}

// sourceAt returns a Source that starts with the batch at a position. The object must have its tail.
func (r *Rewriter) sourceAt(ctx context.Context, object Stored, position, ahead int64) (*Source, error) {
	skipped := position % object.tail.ChunkBytes
	source := r.source(ctx, object, reading{aheadBytes: ahead, position: position - skipped})
	if err := source.join(int(skipped)); err != nil {
		source.Close()
		return nil, err
	}
	return source, nil
}

// Next returns the next batch, which is valid until the next call, or io.EOF. It does not verify batch CRCs: it relies
// on the object's chunk checksums, which were computed from verified batches.
func (s *Source) Next() (record.Batch, error) {
	batch, err := s.nextBatch()
	if err != nil && err != io.EOF {
		return nil, classifyError(fmt.Errorf("read a batch of %s: %w", s.key, s.log.confirmMissing(err)))
	}
	if err == io.EOF {
		s.log.lastTail = s.tail
		if s.tail != nil {
			s.log.compactedEnd = max(s.log.compactedEnd, s.tail.CompactedEnd)
		}
	}
	return batch, err
}

func (s *Source) nextBatch() (record.Batch, error) {
	position := s.end - int64(len(s.rest))
	batch, err := s.cut()
	if err != nil && err != io.EOF {
		return nil, fmt.Errorf("at position %d: %w", position, err)
	}
	return batch, err
}

func (s *Source) cut() (record.Batch, error) {
	for len(s.rest) == 0 {
		if s.last {
			return nil, io.EOF
		}
		if err := s.advance(); err != nil {
			return nil, err
		}
	}
	if size, err := record.SizeOf(s.rest); err == nil && size <= len(s.rest) {
		batch := record.Batch(s.rest[:size:size])
		s.rest = s.rest[size:]
		return batch, nil
	}
	s.joined = s.joined[:0]
	if err := s.join(record.HeaderSize); err != nil {
		return nil, err
	}
	size, err := record.SizeOf(s.joined)
	if err == nil {
		err = s.join(size)
	}
	return slices.Clip(s.joined), err
}

// join moves bytes from the blocks into s.joined until it has size bytes.
func (s *Source) join(size int) error {
	for {
		n := min(size-len(s.joined), len(s.rest))
		s.joined, s.rest = append(s.joined, s.rest[:n]...), s.rest[n:]
		if len(s.joined) == size {
			return nil
		}
		if s.last {
			return &segment.CorruptError{Position: s.end, Err: record.ErrShort}
		}
		if err := s.advance(); err != nil {
			return err
		}
	}
}

// advance moves to the next block.
func (s *Source) advance() error {
	if s.err != nil {
		return s.err
	}
	var b block
	if b, s.err = s.fetch(); s.err == nil {
		s.tail, s.rest, s.last, s.end = b.tail, b.data, b.last, s.end+int64(len(b.data))
	}
	return s.err
}

// Close cancels pending reads and releases the buffers.
func (s *Source) Close() {
	if s.release != nil {
		s.release()
	}
	s.release, s.rest, s.joined, s.err = nil, nil, nil, io.ErrClosedPipe
}

// readAhead is the state of Log.ReadAhead.
type readAhead struct {
	endOffset int64
	blocks    *stream                // nil if nothing is being read
	entries   []command.SegmentEntry // the segments that blocks will deliver next
}

func (a *readAhead) stop() {
	a.blocks.close()
	a.blocks, a.entries = nil, nil
}

// ReadAhead announces that segments will be opened in order, one at a time, up to endOffset. Until stop is called, Open
// also prefetches the following segments.
func (l *Log) ReadAhead(endOffset int64) (stop func()) {
	l.ahead.endOffset = endOffset
	return func() {
		l.ahead.stop()
		l.ahead.endOffset = 0
	}
}

// Open returns a Source for the segment whose base offset is base.
func (l *Log) Open(base int64) (*Source, error) {
	entry, err := l.find(base)
	if err != nil {
		return nil, classifyError(l.confirmMissing(err))
	}
	if base < l.ahead.endOffset {
		return l.openAhead(entry)
	}
	object := l.stored(entry)
	if object.tail, err = l.tail(l.running, entry); err != nil {
		return nil, classifyError(l.confirmMissing(err))
	}
	s := l.source(l.running, object, reading{aheadBytes: aheadBytes})
	s.log = l
	return s, nil
}

// openAhead opens a segment from the read-ahead stream, restarting the stream unless its next object is exactly entry.
// An erasure may have replaced the prefetched object, and copying that to a new sink would bring the erased records
// back.
func (l *Log) openAhead(entry command.SegmentEntry) (*Source, error) {
	a := &l.ahead
	if len(a.entries) == 0 || a.entries[0] != entry {
		a.stop()
		following, err := l.segmentsIn(entry.EndOffset, a.endOffset)
		if err != nil {
			return nil, classifyError(l.confirmMissing(err))
		}
		entries := append([]command.SegmentEntry{entry}, following...)
		a.entries, a.blocks = entries, l.newStream(l.running, func(yield func(Stored, error) bool) {
			for i := 0; i < len(entries) && yield(l.stored(entries[i]), nil); {
				i++
			}
		}, reading{aheadBytes: aheadBytes})
	}
	a.entries = a.entries[1:]
	s := &Source{log: l, key: l.key(entry), fetch: a.blocks.next}
	s.release = func() {
		if !s.last { // closed early, so the stream is not at the start of the next object
			a.stop()
		}
	}
	return s, nil
}

func sortByFirst(all []storage.AbortedTransaction) {
	slices.SortFunc(all, func(a, b storage.AbortedTransaction) int {
		return cmp.Or(cmp.Compare(a.FirstOffset, b.FirstOffset), cmp.Compare(a.LastOffset, b.LastOffset))
	})
}
