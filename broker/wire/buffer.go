package wire

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	minClassShift = 12 // 4 KiB: smaller classes would save little memory
	maxClassShift = 22 // 4 MiB: larger frames are rare, and pooling them would pin memory for the sake of a few
	classCount    = maxClassShift - minClassShift + 1
)

// Pool lends byte buffers by size class: powers of two from 4 KiB to 4 MiB. Larger buffers are allocated exactly and
// left to the garbage collector. The pool's idle memory is capped in bytes, whatever the mix of classes.
type Pool struct {
	maxIdleBytes int64

	inUseBytes atomic.Int64

	mu        sync.Mutex // guards the fields below
	idleBytes int64
	idle      [classCount][][]byte
}

// NewPool makes a pool that keeps at most maxIdleBytes of returned memory for later.
func NewPool(maxIdleBytes int64) *Pool { return &Pool{maxIdleBytes: maxIdleBytes} }

// Get returns a buffer of exactly size bytes, whose contents are undefined. The caller must release it.
func (p *Pool) Get(size int) *Buffer {
	b := &Buffer{pool: p}
	class := classOf(size)
	if class < 0 {
		b.data = make([]byte, size)
	} else {
		b.data = p.take(class)[:size]
	}
	p.inUseBytes.Add(int64(cap(b.data)))
	return b
}

// InUseBytes returns the total capacity of the buffers that have not been released.
func (p *Pool) InUseBytes() int64 { return p.inUseBytes.Load() }

// IdleBytes returns the total capacity of the buffers kept for reuse.
func (p *Pool) IdleBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.idleBytes
}

// classOf returns the smallest class that holds size bytes, or −1 for sizes above the largest class.
func classOf(size int) int {
	if size > 1<<maxClassShift {
		return -1
	}
	if size <= 1<<minClassShift {
		return 0
	}
	return bits.Len(uint(size-1)) - minClassShift
}

func (p *Pool) take(class int) []byte {
	p.mu.Lock()
	if n := len(p.idle[class]); n > 0 {
		data := p.idle[class][n-1]
		p.idle[class][n-1] = nil
		p.idle[class] = p.idle[class][:n-1]
		p.idleBytes -= int64(cap(data))
		p.mu.Unlock()
		return data
	}
	p.mu.Unlock()
	return make([]byte, 1<<(class+minClassShift))
}

func (p *Pool) give(data []byte) {
	size := int64(cap(data))
	p.inUseBytes.Add(-size)
	class := classOf(cap(data))
	if class < 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idleBytes+size > p.maxIdleBytes {
		return
	}
	p.idleBytes += size
	p.idle[class] = append(p.idle[class], data[:cap(data)])
}

// Buffer is a piece of pooled memory. The handle is new for every Get, so a second Release is detected even after the
// memory has been lent again.
type Buffer struct {
	pool     *Pool
	data     []byte
	released atomic.Bool
}

// Bytes returns the buffer's memory. It is valid until Release.
func (b *Buffer) Bytes() []byte { return b.data }

// Release returns the memory to the pool.
func (b *Buffer) Release() {
	if b.released.Swap(true) {
		invariant.Fail("a buffer is released twice")
	}
	data := b.data
	b.data = nil
	if invariant.Enabled { // poison the memory to expose a use after release
		for i := range data {
			data[i] = 0xdb
		}
	}
	b.pool.give(data)
}

var _ vfs.Holder = (*Buffer)(nil)
