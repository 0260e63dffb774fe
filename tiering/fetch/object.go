package fetch

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/segment"
)

// object is one read's handle on a remote segment. It keeps references to the chunks that the read has accessed, until
// the read has to wait or closes the object.
type object struct {
	remoteSegment
	*visit
	reader *Reader
	tail   *segment.Tail // the object's indexes; nil before open, and after await has failed
	held   []*chunk

	window   []byte // buffered data from a cache file, starting at windowAt
	windowAt int64
}

func (r *Reader) newObject(v *visit, in remoteSegment) *object {
	return &object{remoteSegment: in, visit: v, reader: r}
}

// open loads the object's indexes (its segment.Tail). For a small object, the same request loads the data.
func (o *object) open(ctx context.Context) error {
	if o.openInMemory() {
		return nil
	}
	return o.await(ctx, 0, 0, nil)
}

// openInMemory opens the object if its tail is in memory.
func (o *object) openInMemory() bool {
	described := o.reader.chunks.peek(o, 0)
	if described != nil {
		o.held, o.tail = append(o.held, described), described.tail
	}
	return described != nil
}

// close releases all held chunks except keep, which the caller has taken over.
func (o *object) close(keep *chunk) {
	for _, held := range o.held {
		if held == keep {
			keep = nil // keep may appear twice in o.held; retain only one reference
		} else {
			o.reader.chunks.release(held)
		}
	}
	o.held = nil
}

// chunk returns the held chunk with the data at a position, or nil.
func (o *object) chunk(position int64) *chunk {
	for _, held := range o.held {
		if held.contains(position) {
			return held
		}
	}
	return nil
}

// has reports whether a byte range of the data is loaded. It takes a reference to each loaded chunk that it finds.
func (o *object) has(position, size int64) bool {
	for end := position + size; position < end; {
		there := o.chunk(position)
		if there == nil {
			if there = o.reader.chunks.peek(o, position); there == nil {
				return false
			}
			o.held = append(o.held, there)
		}
		position = there.end()
	}
	return true
}

// load blocks until a byte range of the data is loaded. The range must start at a batch boundary. Chunks before it may
// be released.
func (o *object) load(ctx context.Context, position, size int64) error {
	if position < 0 || position+size > o.tail.DataBytes {
		return &segment.CorruptError{Position: position, Err: fmt.Errorf("%d bytes extend past the end of the data", size)}
	}
	var tail *chunk
	for !o.has(position, size) {
		if err := o.await(ctx, position, size, tail); err != nil {
			return err
		}
		tail = o.held[0] // hold the segment tail, so that it is not evicted during the next wait
	}
	return nil
}

// await releases all chunks except keep, so that a queued read does not prevent their eviction. It then waits for the
// object's tail and, if the tail was already loaded, for the given range of the data. It releases keep when it returns.
func (o *object) await(ctx context.Context, position, size int64, keep *chunk) error {
	chunks := &o.reader.chunks
	o.close(keep)
	if keep != nil {
		defer chunks.release(keep)
	}
	o.tail = nil
	acquired, err := chunks.acquire(ctx, o, position, size)
	for _, next := range acquired {
		if err == nil {
			err = chunks.await(ctx, next.ready, next, next.started)
		}
		if err == nil && next.err == nil {
			o.held = append(o.held, next)
			continue
		}
		if err == nil && !errors.Is(next.err, errBadFile) {
			err = next.err
		}
		chunks.release(next)
	}
	if err == nil {
		o.tail = o.held[0].tail
	}
	return err
}

// copyInto fills data with the object's bytes at position. The range must already be loaded.
func (o *object) copyInto(data []byte, position int64) error {
	for len(data) > 0 {
		part := o.chunk(position)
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

// bytes returns a read-only range of the data: a slice of a chunk, or a copy if the range crosses chunks or is in a
// cache file.
func (o *object) bytes(ctx context.Context, position, size int64) ([]byte, error) {
	if err := o.load(ctx, position, size); err != nil {
		return nil, err
	}
	first := o.chunk(position)
	if start := position - first.position; first.file == nil && start+size <= first.size {
		return first.data[start : start+size : start+size], nil
	}
	data := make([]byte, size)
	return data, o.copyInto(data, position)
}

// windowBytes is the read size for batch headers in a cache file.
const windowBytes = 4 << 10

// headerBytes returns the batch header at a position. From a cache file, it reads windowBytes at a time.
func (o *object) headerBytes(ctx context.Context, position int64) ([]byte, error) {
	if part := o.chunk(position); part != nil {
		if start := position - part.position; start+record.HeaderSize <= int64(len(part.data)) {
			return part.data[start : start+record.HeaderSize : start+record.HeaderSize], nil
		}
	}
	if err := o.load(ctx, position, record.HeaderSize); err != nil {
		return nil, err
	}
	part := o.chunk(position)
	start := position - part.position
	if part.file == nil || start+record.HeaderSize > part.size {
		return o.bytes(ctx, position, record.HeaderSize)
	}
	if position < o.windowAt || position+record.HeaderSize > o.windowAt+int64(len(o.window)) {
		window := make([]byte, min(windowBytes, part.size-start)) // the previous window may still be in use
		if err := readFile(part.file, window, start); err != nil {
			return nil, err
		}
		o.window, o.windowAt = window, position
	}
	at := position - o.windowAt
	return o.window[at : at+record.HeaderSize : at+record.HeaderSize], nil
}

// batchAt locates a batch in an object.
type batchAt struct {
	position int64
	size     int64
	header   record.Batch // the header only; valid until the object loads a later range
}

func (b batchAt) end() int64 { return b.position + b.size }

// header reads the header of the batch at a position, downloading it if necessary.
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
