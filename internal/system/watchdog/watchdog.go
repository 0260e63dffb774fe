package watchdog

import (
	"context"
	"sync"
	"time"
)

type listenerKey struct{}

// OnProgress returns a child of ctx for which Progress calls listen, and then the listeners of ctx. listen must not
// block, and may be called concurrently.
func OnProgress(ctx context.Context, listen func()) context.Context {
	return context.WithValue(ctx, listenerKey{}, func() {
		listen()
		Progress(ctx)
	})
}

// Progress signals that the work running under ctx has advanced. It restarts the timer of every WithTimeout from which
// ctx is derived.
func Progress(ctx context.Context) {
	if listen, found := ctx.Value(listenerKey{}).(func()); found {
		listen()
	}
}

// WithTimeout is like context.WithTimeout, but each call of Progress on the returned context or its descendants
// restarts the timeout.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	ctx := OnProgress(parent, func() {
		if inner.Err() == nil {
			timer.Reset(timeout)
		}
	})
	return &timeoutContext{Context: ctx, inner: inner}, func() {
		cancel(nil)
		timer.Stop()
	}
}

// timeoutContext is done when inner is. After a timeout, it and its children report context.DeadlineExceeded instead of
// inner's context.Canceled, so that callers can tell the two cases apart.
type timeoutContext struct {
	context.Context
	inner context.Context
}

func (c *timeoutContext) Done() <-chan struct{} { return c.inner.Done() }

func (c *timeoutContext) Err() error {
	err := c.inner.Err()
	if err != nil && context.Cause(c.inner) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc lets package context propagate cancellation to child contexts without starting a goroutine for each.
func (c *timeoutContext) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.inner, f) }

// pollInterval is how often Poll checks for progress. It must be well below the timeouts that the progress extends.
const pollInterval = time.Second

// Poll calls advanced every second until stop is called, and calls Progress(ctx) whenever it returns true. It is for
// work that cannot call Progress itself. Calls of advanced do not overlap.
func Poll(ctx context.Context, advanced func() bool) (stop func()) {
	var mu sync.Mutex // guards timer, which is nil after stop
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(pollInterval, func() {
		mu.Lock()
		defer mu.Unlock()
		if timer == nil {
			return
		}
		if advanced() {
			Progress(ctx)
		}
		timer.Reset(pollInterval)
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
			timer = nil
		}
	}
}
