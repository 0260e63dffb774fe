package rewrite

import (
	"context"
	"iter"
	"sync"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// blockBytes is the size of one read. It takes about as long to transfer as a distant store takes to respond.
	blockBytes = 2 << 20
	// aheadBytes is the read-ahead limit of a rewrite: the total size of the blocks requested but not yet consumed.
	aheadBytes = 32 << 20
	// ScanBytes is the read-ahead limit of a Scan. It is below aheadBytes because several scans run at a time.
	ScanBytes = 8 << 20
	// tailsBytes limits the total size of the segment tails that are read ahead.
	tailsBytes = 4 << 20
)

// Stored identifies a segment object in the bucket. The object need not be listed in a manifest.
type Stored struct {
	Key   segment.Key
	Bytes int64
	Entry command.SegmentEntry // the object's manifest entry; zero if it is not known

	tail *segment.Tail // nil until it is read
}

// Listed returns the Stored for a manifest entry whose object has the given key.
func Listed(key segment.Key, entry command.SegmentEntry) Stored {
	return Stored{Key: key, Bytes: entry.ObjectBytes, Entry: entry}
}

// isSmall reports whether the object should be read whole, data and tail, with a single request.
func (o *Stored) isSmall() bool {
	return o.tail == nil && o.Entry.ObjectBytes > 0 && o.Entry.UnpackedBytes() <= blockBytes
}

// block is a piece of an object's data whose checksums have been verified. An object without data yields one empty
// block.
type block struct {
	tail   *segment.Tail
	data   []byte
	last   bool    // whether this is the object's last block
	pooled *[]byte // the memory of data, if it is from Rewriter.buffers
}

// reading holds the options for reading objects in blocks.
type reading struct {
	aheadBytes int64
	position   int64        // start position in each object's data, at a chunk boundary
	rate       *limit.Bytes // nil is unlimited
}

// part is the byte range of an object to download for one block.
type part struct {
	object         *Stored
	position, size int64
}

// blocks reads objects with concurrent requests, and yields their data in order. A block is valid until the loop body
// returns. The caller stops at the first error.
func (r *Rewriter) blocks(ctx context.Context, objects iter.Seq2[Stored, error], how reading) iter.Seq2[block, error] {
	window := limit.Window[part]{
		Items: objectstore.MaxRequests, Bytes: how.aheadBytes, Size: func(p part) int64 { return p.size },
	}
	read := func(ctx context.Context, p part) (block, error) {
		b, err := r.readPart(ctx, p, how.rate)
		return b, r.noteRead(p.object.Key, err)
	}
	return func(yield func(block, error) bool) {
		for b, err := range limit.Ordered(ctx, window, r.parts(ctx, objects, how.position), read) {
			if !yield(b, err) {
				return
			}
			if b.pooled != nil {
				r.buffers.Put(b.pooled)
			}
		}
	}
}

func (r *Rewriter) parts(ctx context.Context, objects iter.Seq2[Stored, error], from int64) iter.Seq2[part, error] {
	window := limit.Window[Stored]{
		Items: objectstore.MaxRequests, Bytes: tailsBytes,
		Size: func(o Stored) int64 { return int64(o.Entry.TailBytes) },
	}
	withTail := func(ctx context.Context, o Stored) (_ *Stored, err error) {
		if o.tail == nil && !o.isSmall() {
			o.tail, err = r.readTail(ctx, o)
		}
		return &o, err
	}
	return func(yield func(part, error) bool) {
		for o, err := range limit.Ordered(ctx, window, objects, withTail) {
			if err != nil {
				yield(part{}, err)
				return
			}
			unit, end := int64(blockBytes), o.Entry.UnpackedBytes()
			if !o.isSmall() {
				unit, end = max(blockBytes/o.tail.ChunkBytes, 1)*o.tail.ChunkBytes, o.tail.DataBytes
			}
			for position := from; position == from || position < end; position += unit {
				if !yield(part{o, position, min(unit, end-position)}, nil) {
					return
				}
			}
		}
	}
}

func (r *Rewriter) readPart(ctx context.Context, p part, rate *limit.Bytes) (b block, err error) {
	if rate != nil {
		if _, err := rate.Spend(ctx, p.size); err != nil {
			return b, err
		}
	}
	if p.size != blockBytes || p.object.isSmall() { // not pooled: a small object's tail aliases this memory
		b.data = make([]byte, p.size)
	} else if b.pooled, _ = r.buffers.Get().(*[]byte); b.pooled != nil {
		b.data = *b.pooled
	} else {
		b.data = make([]byte, blockBytes)
		b.pooled = new(b.data)
	}
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := p.object.Key.String()
	if p.object.isSmall() {
		b.data, b.tail, err = r.codec.ReadWhole(ctx, r.options.Bucket, key, p.object.Entry, b.data)
		b.last = true
		return b, err
	}
	b.tail, b.last = p.object.tail, p.position+p.size == p.object.tail.DataBytes
	if p.size == 0 {
		return b, nil
	}
	return b, r.codec.Read(ctx, r.options.Bucket, key, b.tail, p.position, b.data)
}

func (r *Rewriter) readTail(ctx context.Context, o Stored) (*segment.Tail, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	tail, err := segment.ReadTail(ctx, r.options.Bucket, o.Key.String(), o.Bytes, o.Entry.TailBytes)
	return tail, r.noteRead(o.Key, err)
}

// tails reads the tails of segments concurrently, and yields them in order. For an entry with none of the wanted flags,
// it yields nil without reading anything.
func (l *Log) tails(ctx context.Context, entries []command.SegmentEntry, wanted command.SegmentFlags,
) iter.Seq2[*segment.Tail, error] {
	window := limit.Window[command.SegmentEntry]{
		Items: objectstore.MaxRequests, Bytes: tailsBytes,
		Size: func(entry command.SegmentEntry) int64 { return int64(entry.TailBytes) },
	}
	return limit.Ordered(ctx, window, limit.Each(entries),
		func(ctx context.Context, entry command.SegmentEntry) (*segment.Tail, error) {
			if entry.Flags&wanted == 0 {
				return nil, nil
			}
			return l.tail(ctx, entry)
		})
}

// stream is a pull-style iterator over Rewriter.blocks. It uses its own goroutine, because iter.Pull does not allow
// calls from the log cleaner's locked low-priority thread.
type stream struct {
	requests chan struct{}
	results  chan streamed // closed when the reads have ended
	cancel   context.CancelFunc
	running  sync.WaitGroup
	begun    bool
}

type streamed struct {
	block block
	err   error
}

// newStream starts reading objects in the background. The caller must close the stream.
func (r *Rewriter) newStream(ctx context.Context, objects iter.Seq2[Stored, error], how reading) *stream {
	ctx, cancel := context.WithCancel(ctx)
	s := &stream{requests: make(chan struct{}, 1), results: make(chan streamed, 1), cancel: cancel}
	s.running.Go(func() {
		defer close(s.results)
		for b, err := range r.blocks(ctx, objects, how) {
			s.results <- (streamed{b, err})
			if err != nil {
				return
			}
			if _, more := <-s.requests; !more {
				return
			}
		}
	})
	return s
}

// next returns the next block, which is valid until the following call. It must not be called after an error or after
// the last block.
func (s *stream) next() (block, error) {
	if s.begun {
		s.requests <- struct{}{}
	}
	s.begun = true
	result := <-s.results
	return result.block, result.err
}

// close cancels the reads and waits for them to end. It does nothing if s is nil.
func (s *stream) close() {
	if s != nil {
		s.cancel()
		close(s.requests)
		s.running.Wait()
	}
}
