package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// readsBytes limits the total memory of the objects that an Examiner reads concurrently.
	readsBytes = 64 << 20
	// minReadBytes is the minimum memory reserved per object, which covers the buffers for a small one.
	minReadBytes = 512 << 10
	// The size of the blocks in which an object is read, and the number of concurrent reads.
	blockBytes, blocksAtOnce = 2 << 20, 8
)

// Examiner reads remote segments and checks them, with bounded memory. Its methods may be called concurrently.
type Examiner struct {
	bucket segment.Getter
	budget *limit.Bytes
	memory *semaphore.Weighted // a budget of readsBytes
	codec  *segment.Codec
	onRead func(bytes int64)
}

// NewExaminer returns an Examiner that reads segment data at up to bytesPerSecond (0 is unlimited). pace throttles its
// CPU work, and may be nil.
func NewExaminer(bucket segment.Getter, bytesPerSecond int64, pace *heavy.Budget) *Examiner {
	return &Examiner{
		bucket: bucket, budget: limit.NewBytes(float64(bytesPerSecond)), memory: semaphore.NewWeighted(readsBytes),
		codec: segment.NewCodec(pace), onRead: func(int64) {},
	}
}

// Examine checks a segment at depth Tails or Data. It returns a *segment.CorruptError if the object is corrupt or does
// not match its manifest entry.
func (e *Examiner) Examine(ctx context.Context, key segment.Key, entry command.SegmentEntry, depth Depth) error {
	tail, err := e.readTail(ctx, key.String(), entry, depth)
	if errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, objectstore.ErrUnavailable) {
		return &segment.CorruptError{Err: err}
	}
	if err != nil {
		return err
	}
	if told := tail.Entry(); !sameSegment(told, entry) || tail.Partition != key.Partition {
		return &segment.CorruptError{Err: fmt.Errorf("its tail describes %+v, but the manifest lists %+v", told, entry)}
	}
	return nil
}

// reserve waits until memory is available for reading the given number of bytes. On success, the caller must call leave
// to release it.
func (e *Examiner) reserve(ctx context.Context, bytes int64) (leave func(), err error) {
	bytes = min(max(bytes, minReadBytes), readsBytes)
	return func() { e.memory.Release(bytes) }, e.memory.Acquire(ctx, bytes)
}

// examine checks a segment's contents, and converts damage into findings.
func (p *partition) examine(ctx context.Context, key segment.Key, entry command.SegmentEntry) ([]Finding, error) {
	switch err := p.Examine(ctx, key, entry, p.depth); {
	case segment.IsCorrupt(err):
		return p.finding(Damaged, entry, key.String(), err.Error()), nil
	case errors.Is(err, objectstore.ErrArchived):
		return p.finding(Missing, entry, key.String(), err.Error()), nil
	case errors.Is(err, objectstore.ErrNotFound):
		return nil, nil // The listing has already reported the missing object, or it has been garbage-collected since.
	default:
		return nil, err
	}
}

// readTail returns the tail of a segment. At depth Data, it also verifies the rest.
func (e *Examiner) readTail(ctx context.Context, key string, entry command.SegmentEntry, depth Depth) (
	*segment.Tail, error,
) {
	bytes := int64(entry.TailBytes)
	if depth == Data {
		bytes += min(entry.DataBytes, blockBytes*blocksAtOnce)
	}
	leave, err := e.reserve(ctx, bytes)
	if err != nil {
		return nil, err
	}
	defer leave()
	if depth != Data {
		defer e.onRead(bytes)
		return segment.ReadTail(ctx, e.bucket, key, entry.ObjectBytes, entry.TailBytes)
	}
	r := &objectReader{examiner: e, ctx: ctx, key: key, size: entry.ObjectBytes}
	if r.size > blockBytes {
		r.end.position = max(r.size-int64(entry.TailBytes), 0)
	}
	if r.end, err = r.get(ctx, span{r.end.position, r.size}); err != nil {
		return nil, err
	}
	window := limit.Window[span]{Items: blocksAtOnce}
	var stop func()
	r.next, stop = iter.Pull2(limit.Ordered(ctx, window, r.spans, r.get))
	defer stop()
	return e.codec.Verify(ctx, r, r.size)
}

func sameSegment(a, b command.SegmentEntry) bool {
	// Ignore the higher bits, which identify the cluster that wrote the object.
	a.Flags, b.Flags = a.Flags&0xff, b.Flags&0xff
	return a == b
}

// read adds bytes read from the bucket to the metrics and the progress.
func (v *Verifier) read(bytes int64) {
	v.metrics.bytes.Add(float64(bytes))
	v.note(func(progress *Progress) { progress.Bytes += bytes })
}

type span struct{ from, to int64 }

type block struct {
	position int64
	data     []byte
}

func (b block) endPosition() int64 { return b.position + int64(len(b.data)) }

// objectReader is an io.ReaderAt over an object in the bucket, subject to the Examiner's rate limit. It expects
// sequential reads, and reads ahead.
type objectReader struct {
	examiner *Examiner
	ctx      context.Context
	key      string
	size     int64
	end      block // the tail, or all of a small object
	current  block
	next     func() (block, error, bool)
}

// spans yields the byte ranges of the blocks that precede r.end.
func (r *objectReader) spans(yield func(span, error) bool) {
	for from := int64(0); from < r.end.position; from += blockBytes {
		if !yield(span{from, min(from+blockBytes, r.end.position)}, nil) {
			return
		}
	}
}

// ReadAt implements io.ReaderAt.
func (r *objectReader) ReadAt(dst []byte, position int64) (n int, err error) {
	for n < len(dst) {
		if position >= r.size {
			return n, io.EOF
		}
		b, err := r.blockAt(span{position, min(position+int64(len(dst)-n), r.size)})
		if err != nil {
			return n, err
		}
		copied := copy(dst[n:], b.data[position-b.position:])
		n, position = n+copied, position+int64(copied)
	}
	return n, nil
}

// blockAt returns a block that contains the first byte of s.
func (r *objectReader) blockAt(s span) (block, error) {
	switch {
	case s.from >= r.end.position:
		return r.end, nil
	case s.from == r.current.endPosition():
		next, err, _ := r.next()
		if err != nil {
			return block{}, err
		}
		r.current = next
	case s.from < r.current.position || s.from > r.current.endPosition():
		return r.get(r.ctx, s)
	}
	return r.current, nil
}

func (r *objectReader) get(ctx context.Context, s span) (block, error) {
	if _, err := r.examiner.budget.Spend(ctx, s.to-s.from); err != nil {
		return block{}, err
	}
	data := make([]byte, s.to-s.from)
	if _, err := r.examiner.bucket.Get(ctx, r.key, s.from, data); err != nil {
		return block{}, err
	}
	watchdog.Progress(ctx)
	r.examiner.onRead(s.to - s.from)
	return block{s.from, data}, nil
}
