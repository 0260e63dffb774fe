package spill

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"
)

// Cursor reads the entries of a Sorter in order.
type Cursor struct {
	// Key and Value are valid until the next call of Next.
	Key, Value []byte

	// memory and slots hold the remaining entries if the cursor reads from memory rather than from the file.
	memory []byte
	slots  []slot

	file    *File
	heap    []*runReader
	started bool
	packed  []byte
	err     error
}

// runReader iterates over the entries of one sorted run in the scratch file. It advances run.start past each block that
// it loads.
type runReader struct {
	run
	block, rest []byte
	key, value  []byte
}

func newCursor(file *File, runs []run) *Cursor {
	c := &Cursor{file: file}
	for _, r := range runs {
		c.heap = append(c.heap, &runReader{run: r})
	}
	return c
}

// Next moves to the next entry. It reports false at the end and after an error.
func (c *Cursor) Next() bool {
	if len(c.slots) > 0 {
		s := c.slots[0]
		c.Key, c.Value, c.slots = c.memory[s.start:s.middle], c.memory[s.middle:s.end], c.slots[1:]
		return true
	}
	switch {
	case !c.started:
		c.started, c.heap = true, slices.DeleteFunc(c.heap, func(r *runReader) bool { return !c.advance(r) })
		for i := len(c.heap)/2 - 1; i >= 0; i-- {
			c.sink(i)
		}
	case len(c.heap) > 0:
		if last := len(c.heap) - 1; !c.advance(c.heap[0]) {
			c.heap[0], c.heap = c.heap[last], c.heap[:last]
		}
		c.sink(0)
	}
	if len(c.heap) == 0 || c.err != nil {
		return false
	}
	c.Key, c.Value = c.heap[0].key, c.heap[0].value
	return true
}

// Err returns the error that ended Next.
func (c *Cursor) Err() error { return c.err }

func (c *Cursor) sink(i int) {
	for heap := c.heap; 2*i+1 < len(heap); {
		child := 2*i + 1
		if child+1 < len(heap) && heap[child+1].before(heap[child]) {
			child++
		}
		if !heap[child].before(heap[i]) {
			return
		}
		heap[i], heap[child], i = heap[child], heap[i], child
	}
}

// before reports whether r's current key sorts before other's. On a tie the earlier run comes first, which keeps the
// sort stable.
func (r *runReader) before(other *runReader) bool {
	order := bytes.Compare(r.key, other.key)
	return order < 0 || order == 0 && r.end < other.end
}

func (c *Cursor) advance(r *runReader) bool {
	if len(r.rest) == 0 {
		if r.start == r.end {
			return false
		}
		if err := c.load(r); err != nil {
			c.err = fmt.Errorf("read a scratch file: %w", err)
			return false
		}
	}
	keyBytes, n := binary.Uvarint(r.rest)
	valueBytes, m := binary.Uvarint(r.rest[n:])
	entry := r.rest[n+m:]
	r.key, r.value, r.rest = entry[:keyBytes], entry[keyBytes:][:valueBytes], entry[keyBytes+valueBytes:]
	return true
}

func (c *Cursor) load(r *runReader) (err error) {
	if err := c.read(r, lengthBytes); err != nil {
		return err
	}
	if err := c.read(r, int(binary.BigEndian.Uint32(c.packed))); err != nil {
		return err
	}
	r.block, err = s2.Decode(r.block[:cap(r.block)], c.packed)
	r.rest = r.block
	return err
}

func (c *Cursor) read(r *runReader, size int) error {
	c.packed = slices.Grow(c.packed[:0], size)[:size]
	if n, err := c.file.ReadAt(c.packed, r.start); n < size {
		return err
	}
	r.start += int64(size)
	return nil
}
