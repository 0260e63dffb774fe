package spill

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
)

// pageBytes is the unit in which queues take and return space. A queue wastes less than two pages.
const pageBytes = 8 << 10

// Pool keeps many queues in one scratch file. The pages that a queue has read are reused, so the file grows only to the
// most that the queues hold at one time.
type Pool struct {
	file File

	mu    sync.Mutex // guards the fields below, and the pages of each Queue
	pages int32      // the size of the file
	free  []int32
}

// NewPool returns a Pool that uses file, which must be empty. It creates the file, to find out that it can.
func NewPool(file File) (*Pool, error) {
	p := &Pool{file: file}
	if _, err := p.file.Write(nil); err != nil {
		return nil, err
	}
	return p, nil
}

// Used returns the bytes that the queues occupy.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(int(p.pages)-len(p.free)) * pageBytes
}

// Close frees the disk space. The queues must no longer be in use.
func (p *Pool) Close() { p.file.Close() }

// Queue is a first-in, first-out queue of entries, which it stores in compressed blocks. One goroutine may add entries
// through a Writer while another reads those that were flushed.
type Queue struct {
	pool    *Pool
	pages   []int32 // from the page that is being read to the one that is being written
	written int64   // belongs to the writer

	// These belong to the reader.
	read        int64
	block, rest []byte
}

// NewQueue returns an empty queue.
func (p *Pool) NewQueue() *Queue { return &Queue{pool: p} }

// Writer adds entries to a queue. It has the buffers for that, so that idle queues need none.
type Writer struct {
	Queue *Queue
	// BlockBytes limits the size of a block, and so the memory of the queue's reader. A larger entry gets its own block,
	// which is in memory only while it is the current entry.
	BlockBytes int
	// Stored counts the bytes written to the file.
	Stored int64

	block, packed []byte
}

// Add appends a copy of an entry.
func (w *Writer) Add(entry []byte) error {
	if len(w.block)+binary.MaxVarintLen32+len(entry) > w.BlockBytes {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	w.block = append(binary.AppendUvarint(w.block, uint64(len(entry))), entry...)
	return nil
}

// Flush makes all added entries readable.
func (w *Writer) Flush() error {
	if len(w.block) == 0 {
		return nil
	}
	w.packed = slices.Grow(w.packed[:0], lengthBytes+s2.MaxEncodedLen(len(w.block)))
	//nolint:staticcheck // its successor takes at most 8 MiB, and a row can be larger
	size := len(s2.Encode(w.packed[lengthBytes:cap(w.packed)], w.block))
	w.packed, w.block = w.packed[:lengthBytes+size], w.block[:0]
	binary.BigEndian.PutUint32(w.packed, uint32(size))
	w.Stored += int64(len(w.packed))
	return w.Queue.write(w.packed)
}

func (q *Queue) write(data []byte) error {
	for len(data) > 0 {
		within := q.written % pageBytes
		size := min(int64(len(data)), pageBytes-within)
		if _, err := q.pool.file.file.WriteAt(data[:size], q.lastPage(within == 0)*pageBytes+within); err != nil {
			return writeFailed(err)
		}
		data, q.written = data[size:], q.written+size
	}
	return nil
}

// lastPage returns the page to write to, after adding one if the last is full.
func (q *Queue) lastPage(full bool) int64 {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	switch last := len(p.free) - 1; {
	case !full:
	case last >= 0:
		q.pages, p.free = append(q.pages, p.free[last]), p.free[:last]
	default:
		q.pages, p.pages = append(q.pages, p.pages), p.pages+1
	}
	return int64(q.pages[len(q.pages)-1])
}

// Reader takes entries from queues. It has the buffers that they can share.
type Reader struct {
	// BlockBytes is that of the queues' writers.
	BlockBytes int

	packed, large []byte
}

// Next removes the first entry of a queue, and returns it. The caller must know that there is a flushed one. The entry
// is valid until the next call.
func (r *Reader) Next(q *Queue) ([]byte, error) {
	if len(q.rest) == 0 {
		if err := r.load(q); err != nil {
			return nil, fmt.Errorf("read a scratch file: %w", err)
		}
	}
	size, n := binary.Uvarint(q.rest)
	entry := q.rest[n:][:size]
	if q.rest = q.rest[n+len(entry):]; len(q.rest) == 0 {
		q.rest = nil // do not keep a large block alive
	}
	return entry, nil
}

func (r *Reader) load(q *Queue) error {
	if err := r.read(q, lengthBytes); err != nil {
		return err
	}
	if err := r.read(q, int(binary.BigEndian.Uint32(r.packed))); err != nil {
		return err
	}
	size, err := s2.DecodedLen(r.packed)
	if err != nil {
		return err
	}
	into := &q.block
	if size > r.BlockBytes {
		into = &r.large // its only entry is returned at once
	}
	if cap(*into) < size {
		*into = make([]byte, size)
	}
	q.rest, err = s2.Decode((*into)[:size], r.packed)
	return err
}

// read removes size bytes from the queue, and puts them into r.packed.
func (r *Reader) read(q *Queue, size int) error {
	r.packed = slices.Grow(r.packed[:0], size)[:size]
	for rest := r.packed; len(rest) > 0; {
		within := q.read % pageBytes
		part := rest[:min(int64(len(rest)), pageBytes-within)]
		if n, err := q.pool.file.ReadAt(part, q.firstPage()*pageBytes+within); n < len(part) {
			return err
		}
		if rest, q.read = rest[len(part):], q.read+int64(len(part)); q.read%pageBytes == 0 {
			q.freeFirstPage()
		}
	}
	return nil
}

func (q *Queue) firstPage() int64 {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	return int64(q.pages[0])
}

func (q *Queue) freeFirstPage() {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	q.pool.free, q.pages = append(q.pool.free, q.pages[0]), q.pages[1:]
}
