package memory

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
)

// Pool counts bytes in use. Callers that would exceed its limit wait in order of arrival.
type Pool struct {
	limit int64
	used  atomic.Int64 // written under mu

	mu    sync.Mutex // guards the field below
	queue list.List  // of *waiter, in order of arrival
}

type waiter struct {
	bytes   int64
	granted chan struct{}
}

// NewPool returns a pool with the given limit in bytes.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// Limit is the size of the pool.
func (m *Pool) Limit() int64 { return m.limit }

// Used is the number of bytes in use, which can exceed the limit.
func (m *Pool) Used() int64 { return m.used.Load() }

// TryTake takes n bytes if it can do so without waiting, and reports whether it did.
func (m *Pool) TryTake(n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.queue.Len() > 0 || !m.fits(n) {
		return false
	}
	m.used.Add(n)
	return true
}

// Take waits until n bytes are available and takes them, or fails if ctx ends first. A request above the limit is
// granted when no bytes are in use. A receive from bypass, which may be nil, ends the wait and takes the bytes
// regardless of the limit.
func (m *Pool) Take(ctx context.Context, n int64, bypass <-chan struct{}) error {
	if m.TryTake(n) {
		return nil
	}
	m.mu.Lock()
	wait := &waiter{n, make(chan struct{})}
	place := m.queue.PushBack(wait)
	m.grant() // bytes may have been released meanwhile
	m.mu.Unlock()
	select {
	case <-wait.granted:
		return nil
	case <-bypass:
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-wait.granted:
	default:
		m.queue.Remove(place)
		m.used.Add(n)
	}
	err := ctx.Err()
	if err != nil {
		m.used.Add(-n)
	}
	m.grant()
	return err
}

// fits reports whether n bytes are available. If no bytes are in use, any size fits. The caller holds mu.
func (m *Pool) fits(n int64) bool {
	used := m.used.Load()
	return used <= 0 || used <= m.limit-n
}

// Adjust counts n bytes that are already allocated, without waiting. A negative n releases bytes.
func (m *Pool) Adjust(n int64) {
	if n == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used.Add(n)
	m.grant()
}

// grant admits waiters in order while they fit. The caller holds mu.
func (m *Pool) grant() {
	for first := m.queue.Front(); first != nil; first = m.queue.Front() {
		wait := first.Value.(*waiter)
		if !m.fits(wait.bytes) {
			return
		}
		m.queue.Remove(first)
		m.used.Add(wait.bytes)
		close(wait.granted)
	}
}

// Contended reports whether any caller is waiting.
func (m *Pool) Contended() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Len() > 0
}
