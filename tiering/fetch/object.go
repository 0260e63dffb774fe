package fetch

import (
	"bytes"
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// object is a segment object as one read sees it. It holds the chunks it has touched until close.
type object struct {
	remoteSegment
	reader     *Reader
	flow       any
	lookUp     bool // it reads for a look-up, and not for a consumer
	admitted   bool // its read holds memory for the response, for which other reads wait
	tail       *segment.Tail
	chunkBytes int64
	held       []*chunk

	window   []byte // a part of the data, out of a file
	windowAt int64
}

func (r *Reader) newObject(ctx context.Context, in remoteSegment) *object {
	return &object{remoteSegment: in, reader: r, flow: objectstore.FlowOf(ctx)}
}

// open opens an object for a look-up. Its downloads go first, and its chunks may be evicted as soon as it is closed.
func (r *Reader) open(ctx context.Context, in remoteSegment) (*object, error) {
	o := r.newObject(ctx, in)
	o.lookUp = true
	return o, o.open(ctx)
}

// open waits for the tail. That of a small object arrives with its data. After an error the object is closed.
func (o *object) open(ctx context.Context) error {
	chunks := &o.reader.chunks
	if o.openInMemory() {
		return nil
	}
	index := int64(tailIndex)
	if isSmall(o.entry) && !chunks.has(chunkID{o.entry.UploadID, tailIndex}) &&
		!o.reader.options.Cache.Has(chunkID{o.entry.UploadID, 0}.cached()) && !o.holds(0) {
		index = 0
	}
	for ; o.tail == nil; index = tailIndex { // a chunk that comes from the disk after all has no tail
		wanted := chunks.acquire(o, index)
		o.held = append(o.held, wanted)
		if err := chunks.wait(ctx, wanted); err != nil {
			o.close(nil)
			return err
		}
		o.tail = wanted.tail
	}
	o.chunkBytes = chunkBytesOf(o.tail)
	return nil
}

// openInMemory opens a small object whose data is in memory, and reports whether it is one.
func (o *object) openInMemory() bool {
	if !isSmall(o.entry) {
		return false
	}
	whole := o.reader.chunks.peek(o, 0)
	if whole == nil {
		return false
	}
	o.held = append(o.held, whole)
	if whole.tail == nil || whole.size < o.entry.DataBytes {
		return false
	}
	o.tail, o.chunkBytes = whole.tail, chunkBytesOf(whole.tail)
	return true
}

// close gives back all chunks but one, which the caller has taken over.
func (o *object) close(keep *chunk) {
	for _, held := range o.held {
		if held != keep {
			o.reader.chunks.release(held)
		}
	}
	o.held = nil
}

func (o *object) index(position int64) int64 { return position / o.chunkBytes }

func (o *object) chunkSize(index int64) int64 {
	return min(o.chunkBytes, o.tail.DataBytes-index*o.chunkBytes)
}

// chunk is one that is held; nil if it is not.
func (o *object) chunk(index int64) *chunk {
	for _, held := range o.held {
		if held.id.index == index {
			return held
		}
	}
	return nil
}

func (o *object) holds(index int64) bool { return o.chunk(index) != nil }

// has reports whether a range of the data is in memory; if it is, it stays until close.
func (o *object) has(position, size int64) bool {
	for index := o.index(position); index <= o.index(position+size-1); index++ {
		if !o.holds(index) {
			there := o.reader.chunks.peek(o, index)
			if there == nil {
				return false
			}
			o.held = append(o.held, there)
		}
	}
	return true
}

// load waits until a range of the data is in memory.
func (o *object) load(ctx context.Context, position, size int64) error {
	if position < 0 || position+size > o.tail.DataBytes {
		return &segment.CorruptError{Position: position, Err: fmt.Errorf("%d bytes extend past the end of the data", size)}
	}
	first, last := o.index(position), o.index(position+size-1)
	for index := first; index <= last; index++ { // ask for all of them before waiting for one
		if !o.holds(index) {
			o.held = append(o.held, o.reader.chunks.acquire(o, index))
		}
	}
	for index := first; index <= last; index++ {
		wanted := o.chunk(index)
		if !wanted.isReady() {
			o.leaveBehind(position, index)
		}
		if err := o.reader.chunks.wait(ctx, wanted); err != nil {
			return err
		}
	}
	return nil
}

// leaveBehind releases the chunks before an index, and keeps a copy of their data from a position on. A read that waits
// thus holds a part of one batch, and no chunk whose memory the next download may need.
func (o *object) leaveBehind(position, index int64) {
	if !o.lookUp {
		o.reader.chunks.pass(o, index*o.chunkBytes)
	}
	kept := o.held[:0]
	for _, held := range o.held {
		if held.isTail() || held.private || held.id.index >= index || !held.isReady() || held.data == nil {
			kept = append(kept, held)
			continue
		}
		if start := max(position-held.position, 0); start < held.size {
			kept = append(kept, &chunk{
				id: held.id, position: held.position + start, size: held.size - start, ready: held.ready, private: true,
				data: bytes.Clone(held.data[start:]),
			})
		}
		o.reader.chunks.release(held)
	}
	o.held = kept
}

// copyInto copies a range of the data that is loaded.
func (o *object) copyInto(data []byte, position int64) error {
	for len(data) > 0 {
		part := o.chunk(o.index(position))
		start := position - part.position
		step := data[:o.reader.options.Heavy.Step(min(len(data), int(part.size-start)))]
		if part.file == nil {
			copy(step, part.data[start:])
		} else if err := readFile(part.file, step, start); err != nil {
			return err
		}
		data, position = data[len(step):], position+int64(len(step))
	}
	return nil
}

func readFile(file *cache.Handle, p []byte, position int64) error {
	if n, err := file.File().ReadAt(p, position); n < len(p) {
		return fmt.Errorf("read the cache: %w", noEOF(err))
	}
	return nil
}

// bytes gives a range of the data, as memory that is not to be changed: a part of a chunk, or a copy where it crosses
// chunks or lies in a file.
func (o *object) bytes(ctx context.Context, position, size int64) ([]byte, error) {
	if err := o.load(ctx, position, size); err != nil {
		return nil, err
	}
	first := o.chunk(o.index(position))
	if start := position - first.position; first.file == nil && start+size <= first.size {
		return first.data[start : start+size : start+size], nil
	}
	data := make([]byte, size)
	return data, o.copyInto(data, position)
}

// windowBytes is what is read at once of a file for the sake of headers.
const windowBytes = 4 << 10

// headerBytes gives the header at a position. Those in a file are read several at a time.
func (o *object) headerBytes(ctx context.Context, position int64) ([]byte, error) {
	if part := o.chunk(o.index(position)); part != nil && part.isReady() && part.err == nil {
		if start := position - part.position; start >= 0 && start+record.HeaderSize <= int64(len(part.data)) {
			return part.data[start : start+record.HeaderSize : start+record.HeaderSize], nil
		}
	}
	if err := o.load(ctx, position, record.HeaderSize); err != nil {
		return nil, err
	}
	part := o.chunk(o.index(position))
	start := position - part.position
	if part.file == nil || start+record.HeaderSize > part.size {
		return o.bytes(ctx, position, record.HeaderSize)
	}
	if position < o.windowAt || position+record.HeaderSize > o.windowAt+int64(len(o.window)) {
		window := make([]byte, min(windowBytes, part.size-start)) // headers out of the one before may still be in use
		if err := readFile(part.file, window, start); err != nil {
			return nil, err
		}
		o.window, o.windowAt = window, position
	}
	at := position - o.windowAt
	return o.window[at : at+record.HeaderSize : at+record.HeaderSize], nil
}

// batchAt is the place of a batch.
type batchAt struct {
	position int64
	size     int64
	header   record.Batch // the header only; valid until the object loads a later range
}

func (b batchAt) end() int64 { return b.position + b.size }

// header reads the header of the batch at a position, which may have to arrive first.
func (o *object) header(ctx context.Context, position int64) (batchAt, error) {
	data, err := o.headerBytes(ctx, position)
	if err != nil {
		return batchAt{}, err
	}
	size, err := record.SizeOf(data)
	if err == nil && position+int64(size) > o.tail.DataBytes {
		err = fmt.Errorf("a batch of %d bytes extends past the end of the data", size)
	}
	if err != nil {
		return batchAt{}, &segment.CorruptError{Position: position, Err: err}
	}
	return batchAt{position: position, size: int64(size), header: data}, nil
}

// batch reads a whole batch.
func (o *object) batch(ctx context.Context, at batchAt) (record.Batch, error) {
	return o.bytes(ctx, at.position, at.size)
}
