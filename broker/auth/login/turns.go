package login

import (
	"context"
	"sync"
)

// turns is a set of mutexes, one per key, each granted in order of arrival. The zero value is ready to use.
type turns struct {
	mu    sync.Mutex // guards the field below, and turn.callers; no other lock is taken under it
	byKey map[string]*turn
}

type turn struct {
	held    chan struct{}
	callers int // number of callers that hold the key or wait for it
}

// take acquires the keys in order, waiting for each. It only fails if ctx ends.
func (t *turns) take(ctx context.Context, keys ...string) (release func(), err error) {
	if len(keys) == 0 {
		return func() {}, nil
	}
	held := t.count(keys[0], 1)
	select {
	case held <- struct{}{}:
		var releaseOthers func()
		if releaseOthers, err = t.take(ctx, keys[1:]...); err == nil {
			return func() { releaseOthers(); <-held; t.count(keys[0], -1) }, nil
		}
		<-held
	case <-ctx.Done():
		err = ctx.Err()
	}
	t.count(keys[0], -1)
	return nil, err
}

// count adjusts the number of callers of a key, and returns the key's semaphore. It removes a key without callers.
func (t *turns) count(key string, change int) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey == nil {
		t.byKey = map[string]*turn{}
	}
	one := t.byKey[key]
	if one == nil {
		one = &turn{held: make(chan struct{}, 1)}
		t.byKey[key] = one
	}
	if one.callers += change; one.callers == 0 {
		delete(t.byKey, key)
	}
	return one.held
}
