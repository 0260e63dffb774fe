package purgatory

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// The bits of an entry's state. The goroutine that sets the running bit owns the entry until it clears the bit. Other
// goroutines only set the again or expire bit, which the owner handles before it releases the entry. They never wait
// for the owner, because that could deadlock when one operation's TryComplete calls Check on the key of another.
const (
	running uint32 = 1 << iota
	again          // asks the owner to call TryComplete
	expire         // asks the owner to call TryComplete, and Expire if that fails
	done           // the operation has completed, and must not be called again
)

// entry is one waiting operation.
type entry[K comparable] struct {
	purgatory *Purgatory[K]
	op        Operation
	state     atomic.Uint32
	timer     *time.Timer // only the goroutine that has set the running bit may access timer and watches
	watches   []watch[K]
	listed    watch[K] // the entry's node in Purgatory.all
}

// register makes the entry visible to Check under all keys. A concurrent Check may still find a key's filter slot at
// zero and skip the entry. No wakeup is lost, because its caller has already changed the state, and Watch tries the
// operation again after register.
func (e *entry[K]) register(keys []K) {
	e.watches = make([]watch[K], len(keys))
	for i, key := range keys {
		hash := maphash.Comparable(e.purgatory.seed, key)
		e.watches[i] = watch[K]{entry: e, key: key, hash: hash}
		e.purgatory.filter[hash%filterSlots].Add(1)
		s := e.purgatory.shardOf(hash)
		s.mu.Lock()
		l := s.keys[key]
		if l == nil {
			l = &list[K]{}
			s.keys[key] = l
		}
		l.add(&e.watches[i])
		s.mu.Unlock()
	}
}

// wake sets note (again or expire) in the entry's state, and calls work unless another goroutine owns the entry. It
// reports whether this call completed the operation.
func (e *entry[K]) wake(note uint32) bool {
	for {
		old := e.state.Load()
		if old&done != 0 {
			return false
		}
		if e.state.CompareAndSwap(old, old|note|running) {
			return old&running == 0 && e.work()
		}
	}
}

// work handles the again and expire bits until neither is set, and reports whether the operation completed. The caller
// must own the entry by having set the running bit, which work clears.
func (e *entry[K]) work() bool {
	for {
		notes := e.state.And(^(again | expire))
		if notes&(again|expire) != 0 && e.op.TryComplete() {
			e.finish()
			return true
		}
		if notes&expire != 0 {
			e.op.Expire()
			e.finish()
			return true
		}
		if e.state.CompareAndSwap(running, 0) {
			return false
		}
	}
}

// finish marks the operation as done and removes it from all its keys.
func (e *entry[K]) finish() {
	e.state.Store(done)
	e.timer.Stop()
	p := e.purgatory
	for i := range e.watches {
		w := &e.watches[i]
		s := p.shardOf(w.hash)
		s.mu.Lock()
		l := s.keys[w.key]
		l.remove(w)
		if l.first == nil {
			delete(s.keys, w.key)
		}
		s.mu.Unlock()
		p.filter[w.hash%filterSlots].Add(-1)
	}
	p.mu.Lock()
	p.all.remove(&e.listed)
	p.mu.Unlock()
	p.waiting.Add(-1)
	p.entries.Done()
}

// watch is a list node that links an entry into the list of one key, or into Purgatory.all.
type watch[K comparable] struct {
	entry          *entry[K]
	key            K
	hash           uint64
	previous, next *watch[K]
}

// list is a doubly linked list of watches, oldest first, with constant-time removal.
type list[K comparable] struct{ first, last *watch[K] }

func (l *list[K]) add(w *watch[K]) {
	w.previous = l.last
	if l.last == nil {
		l.first = w
	} else {
		l.last.next = w
	}
	l.last = w
}

func (l *list[K]) remove(w *watch[K]) {
	if w.previous == nil {
		l.first = w.next
	} else {
		w.previous.next = w.next
	}
	if w.next == nil {
		l.last = w.previous
	} else {
		w.next.previous = w.previous
	}
	w.previous, w.next = nil, nil
}

func (l *list[K]) len() int {
	n := 0
	for w := l.first; w != nil; w = w.next {
		n++
	}
	return n
}
