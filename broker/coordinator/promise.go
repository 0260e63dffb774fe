package coordinator

import "sync"

// Promise is a result that becomes available later. Only the first Resolve has an effect.
type Promise[T any] struct {
	once  sync.Once
	done  chan struct{}
	value T
}

// NewPromise returns an unresolved promise.
func NewPromise[T any]() *Promise[T] { return &Promise[T]{done: make(chan struct{})} }

// Resolved returns a promise that is already resolved with value.
func Resolved[T any](value T) *Promise[T] {
	p := NewPromise[T]()
	p.Resolve(value)
	return p
}

// Resolve sets the promise's value, unless it is already resolved.
func (p *Promise[T]) Resolve(value T) {
	p.once.Do(func() {
		p.value = value
		close(p.done)
	})
}

// Done returns a channel that is closed when the promise is resolved.
func (p *Promise[T]) Done() <-chan struct{} { return p.done }

// Value returns the result. Call it only after Done is closed.
func (p *Promise[T]) Value() T { return p.value }
