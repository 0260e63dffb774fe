package purgatory

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// Operation is a delayed operation. Its methods are never called by two goroutines at once, and none is called again
// once TryComplete has returned true or Expire has been called. They must not block, and must not take a lock that a
// caller of Watch or Check holds.
type Operation interface {
	// TryComplete completes the operation if its condition holds, and reports whether it did.
	TryComplete() bool
	// Expire completes the operation because it has timed out or the purgatory is closing.
	Expire()
}

const (
	shards = 64
	// filterSlots is the number of counters in Purgatory.filter (16 KiB). With a few hundred watched keys, 5–10% of the
	// Checks of unwatched keys take a shard's lock needlessly.
	filterSlots = 4096
	// checkBatch is the number of operations on one key that Check can handle without allocating.
	checkBatch = 32
)

// Purgatory holds operations that wait on keys of type K.
type Purgatory[K comparable] struct {
	seed    maphash.Seed
	waiting atomic.Int64 // number of waiting operations
	// filter counts the watches in each hash slot. With it, a Check of an unwatched key usually costs one atomic
	// load.
	filter [filterSlots]atomic.Int32
	shards [shards]shard[K]

	mu      sync.Mutex // guards the fields below
	closed  bool
	entries sync.WaitGroup // one for each waiting operation; added to under mu while not closed
	all     list[K]        // every waiting operation, for Close
}

type shard[K comparable] struct {
	mu   sync.Mutex     // guards the field below and all watches in it; no other lock is taken under it
	keys map[K]*list[K] // only keys with at least one watch
}

// New returns an empty purgatory.
func New[K comparable]() *Purgatory[K] {
	p := &Purgatory[K]{seed: maphash.MakeSeed()}
	for i := range p.shards {
		p.shards[i].keys = map[K]*list[K]{}
	}
	return p
}

// Watch makes op wait until a Check of one of the keys completes it, or until it times out. It calls TryComplete both
// before and after registering the keys, so a condition that becomes true in between is not missed. If timeout is not
// positive or the purgatory is closed, op completes or expires immediately. Watch reports whether this call completed
// or expired op.
func (p *Purgatory[K]) Watch(op Operation, timeout time.Duration, keys ...K) bool {
	if op.TryComplete() {
		return true
	}
	e := &entry[K]{purgatory: p, op: op}
	if timeout <= 0 || !p.admit(e) {
		op.Expire()
		return true
	}
	e.register(keys)
	// Registering and starting the timer before the last attempt is safe: the entry is marked as running, so no other
	// goroutine touches the operation.
	e.timer = time.AfterFunc(timeout, func() { e.wake(expire) })
	return e.work()
}

// Check calls TryComplete on the operations that watch key, and returns how many it completed. The caller must first
// publish the state change that they wait for. If another goroutine is already trying an operation, Check makes that
// goroutine try it once more.
func (p *Purgatory[K]) Check(key K) int {
	hash := maphash.Comparable(p.seed, key)
	if p.filter[hash%filterSlots].Load() == 0 {
		return 0
	}
	var batch [checkBatch]*entry[K]
	completed := 0
	for _, e := range p.shardOf(hash).watching(key, batch[:0]) {
		if e.wake(again) {
			completed++
		}
	}
	return completed
}

// Watched reports whether any operation waits on a key.
func (p *Purgatory[K]) Watched(key K) bool {
	hash := maphash.Comparable(p.seed, key)
	if p.filter[hash%filterSlots].Load() == 0 {
		return false
	}
	s := p.shardOf(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[key] != nil
}

// Len returns the number of waiting operations.
func (p *Purgatory[K]) Len() int { return int(p.waiting.Load()) }

// Watches returns the number of (operation, key) pairs, and the number of watched keys.
func (p *Purgatory[K]) Watches() (watches, keys int) {
	for i := range p.shards {
		s := &p.shards[i]
		s.mu.Lock()
		keys += len(s.keys)
		for _, l := range s.keys {
			watches += l.len()
		}
		s.mu.Unlock()
	}
	return watches, keys
}

// Close tries every waiting operation once more, expires those that cannot complete, and returns when all are done.
// After Close, Watch completes or expires operations immediately.
func (p *Purgatory[K]) Close() {
	p.mu.Lock()
	p.closed = true
	left := make([]*entry[K], 0, p.Len())
	for w := p.all.first; w != nil; w = w.next {
		left = append(left, w.entry)
	}
	p.mu.Unlock()
	for _, e := range left {
		e.wake(expire)
	}
	p.entries.Wait()
}

// admit adds e to the waiting operations, with the caller as its owner. It returns false if the purgatory is closed.
func (p *Purgatory[K]) admit(e *entry[K]) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.entries.Add(1)
	p.waiting.Add(1)
	e.state.Store(running | again)
	e.listed.entry = e
	p.all.add(&e.listed)
	return true
}

func (p *Purgatory[K]) shardOf(hash uint64) *shard[K] {
	return &p.shards[hash/filterSlots%shards]
}

// watching appends the entries that wait on key to into, so that the caller can try them without holding s.mu.
func (s *shard[K]) watching(key K, into []*entry[K]) []*entry[K] {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.keys[key]
	if l == nil {
		return into
	}
	for w := l.first; w != nil; w = w.next {
		into = append(into, w.entry)
	}
	return into
}
