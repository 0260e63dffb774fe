package storage

import (
	"io"
	"sync"
)

// openCache limits the number of open resources of one kind (files or memory maps), by closing idle ones in LRU
// order. Resources in use stay open even above the limit, so that readers never wait for each other.
type openCache[T io.Closer] struct {
	capacity int

	mu   sync.Mutex // guards the fields below and those of all resources of the cache
	open int
	idle resource[T] // head of the ring of idle open resources; idle.next is the least recently used
}

// resource is a lazily opened entry of an openCache. The zero value is closed.
type resource[T io.Closer] struct {
	value      T
	isOpen     bool
	removed    bool // the resource must not be opened again
	references int
	prev, next *resource[T] // links in openCache.idle; nil when in use or closed
}

// opener opens a resource. It is an interface rather than a func so that a look-up which finds the resource open does
// not allocate.
type opener[T io.Closer] interface {
	open() (T, error)
}

func newOpenCache[T io.Closer](capacity int) *openCache[T] {
	c := &openCache[T]{capacity: capacity}
	c.idle.prev, c.idle.next = &c.idle, &c.idle
	return c
}

// acquire takes a reference, opening the resource if need be. errSegmentRemoved means that the resource was removed.
func (c *openCache[T]) acquire(r *resource[T], from opener[T]) (T, error) {
	value, found, err := c.tryAcquire(r)
	if found || err != nil {
		return value, err
	}
	value, err = from.open() // opening may read the disk, so mu is not held; two readers may open it at once
	if err != nil {
		// Another goroutine may have opened or removed the resource meanwhile.
		if value, found, meanwhile := c.tryAcquire(r); found || meanwhile != nil {
			return value, meanwhile
		}
		return value, err
	}
	return c.install(r, value)
}

// tryAcquire takes a reference if the resource is open.
func (c *openCache[T]) tryAcquire(r *resource[T]) (value T, found bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.removed {
		return value, false, errSegmentRemoved
	}
	if !r.isOpen {
		return value, false, nil
	}
	c.reference(r)
	return r.value, true, nil
}

// install stores an opened value in the resource and takes a reference. If another goroutine has opened the resource
// first, it closes value and returns the existing one.
func (c *openCache[T]) install(r *resource[T], value T) (T, error) {
	current, found, err := c.tryInstall(r, value)
	if found || err != nil {
		_ = value.Close() // the redundant value holds no data that could be lost
	}
	return current, err
}

func (c *openCache[T]) tryInstall(r *resource[T], value T) (current T, found bool, err error) {
	c.mu.Lock()
	if r.removed {
		c.mu.Unlock()
		return current, false, errSegmentRemoved
	}
	if r.isOpen {
		c.reference(r)
		c.mu.Unlock()
		return r.value, true, nil
	}
	r.value, r.isOpen, r.references = value, true, 1
	c.open++
	victim, evicted := c.evict()
	c.mu.Unlock()
	if evicted {
		_ = victim.Close() // it is idle, so it has no unflushed data
	}
	return value, false, nil
}

// release drops a reference. When the last reference is dropped, the resource becomes evictable, or is closed if it was
// removed.
func (c *openCache[T]) release(r *resource[T]) {
	c.mu.Lock()
	r.references--
	var victim T
	closing := false
	if r.references == 0 {
		if r.removed {
			victim, closing = c.take(r), true
		} else {
			c.pushIdle(r)
			victim, closing = c.evict()
		}
	}
	c.mu.Unlock()
	if closing {
		_ = victim.Close() // it is idle, so it has no unflushed data
	}
}

// remove keeps the resource from being opened again and closes it as soon as nobody uses it.
func (c *openCache[T]) remove(r *resource[T]) {
	c.mu.Lock()
	r.removed = true
	var victim T
	closing := r.isOpen && r.references == 0
	if closing {
		victim = c.take(r)
	}
	c.mu.Unlock()
	if closing {
		_ = victim.Close() // it is idle, so it has no unflushed data
	}
}

// idleStep is how many resources closeIdle closes at once.
const idleStep = 16

// closeIdle closes up to idleStep idle resources in LRU order, even if the cache is not full.
func (c *openCache[T]) closeIdle() (closed bool) {
	var victims []T
	c.mu.Lock()
	for len(victims) < idleStep && c.idle.next != &c.idle {
		victims = append(victims, c.take(c.idle.next))
	}
	c.mu.Unlock()
	for _, victim := range victims {
		_ = victim.Close() // it is idle, so it has no unflushed data
	}
	return len(victims) > 0
}

// reference takes a reference to an open resource. It and the helpers below require mu to be held.

func (c *openCache[T]) reference(r *resource[T]) {
	r.references++
	c.unlink(r)
}

// evict takes the least recently used idle resource out of the cache if the cache is over capacity. The caller must
// close the returned value after releasing mu.
func (c *openCache[T]) evict() (victim T, found bool) {
	if c.open <= c.capacity || c.idle.next == &c.idle {
		return victim, false
	}
	return c.take(c.idle.next), true
}

// take marks the resource as closed, and returns its value. The caller must close the value after releasing mu.
func (c *openCache[T]) take(r *resource[T]) T {
	value := r.value
	var none T
	c.unlink(r)
	r.value, r.isOpen = none, false
	c.open--
	return value
}

func (c *openCache[T]) pushIdle(r *resource[T]) {
	r.prev, r.next = c.idle.prev, &c.idle
	r.prev.next, c.idle.prev = r, r
}

func (c *openCache[T]) unlink(r *resource[T]) {
	if r.next != nil {
		r.prev.next, r.next.prev = r.next, r.prev
		r.prev, r.next = nil, nil
	}
}
