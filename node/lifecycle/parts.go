package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
)

// Parts tracks a node's running components and open resources. Call Run, OnStop and OnClose sequentially, and before
// Stop.
type Parts struct {
	logger  *slog.Logger
	running []*part
	drains  []func()
	closers []closer

	failed chan struct{} // closed when a component has failed
	fail   sync.Once
	cause  error // the first failure; read it only after failed is closed

	stop    sync.Once
	stopErr error
}

// part is a component that runs on its own goroutine until it is told to stop.
type part struct {
	name   string
	cancel context.CancelFunc
	done   chan struct{}
}

// closer releases a resource.
type closer struct {
	name  string
	close func() error
}

// New returns an empty Parts.
func New(logger *slog.Logger) *Parts { return &Parts{logger: logger, failed: make(chan struct{})} }

// Run starts a component on its own goroutine. The component has failed if it returns an error other than
// context.Canceled, or if it returns nil before it is told to stop.
func (p *Parts) Run(name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	started := &part{name: name, cancel: cancel, done: make(chan struct{})}
	p.running = append(p.running, started)
	go func() {
		defer close(started.done)
		err := run(ctx)
		if err == nil && ctx.Err() == nil {
			err = errors.New("it exited unexpectedly")
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			p.Fail(fmt.Errorf("%s: %w", name, err))
		}
	}()
}

// OnStop registers a function that Stop calls before it stops any component.
func (p *Parts) OnStop(drain func()) { p.drains = append(p.drains, drain) }

// OnClose registers a function that releases a resource. Stop calls these functions in reverse order.
func (p *Parts) OnClose(name string, fn func() error) {
	p.closers = append(p.closers, closer{name: name, close: fn})
}

// Fail reports a fatal error, after which the node must stop. Only the first error is recorded.
func (p *Parts) Fail(err error) {
	p.fail.Do(func() {
		p.logger.Error("shutting down after a fatal error", "err", err)
		p.cause = err
		close(p.failed)
	})
}

// Failed returns a channel that is closed when a component fails.
func (p *Parts) Failed() <-chan struct{} { return p.failed }

// Err returns the first failure, or nil.
func (p *Parts) Err() error {
	select {
	case <-p.failed:
		return p.cause
	default:
		return nil
	}
}

// Stop stops the components and then releases the resources, both in reverse order. It returns any failure of a
// component or of the shutdown. If ctx ends first, it gives up and leaves the rest to process exit. Later calls return
// the same result.
func (p *Parts) Stop(ctx context.Context) error {
	p.stop.Do(func() {
		for _, drain := range p.drains {
			drain()
		}
		err := p.stopRunning(ctx)
		if err == nil {
			err = p.closeAll()
		}
		p.fail.Do(func() {}) // ignore later failures
		p.stopErr = errors.Join(p.cause, err)
	})
	return p.stopErr
}

func (p *Parts) stopRunning(ctx context.Context) error {
	for i := len(p.running) - 1; i >= 0; i-- {
		one := p.running[i]
		one.cancel()
		select {
		case <-one.done:
		case <-ctx.Done():
			return fmt.Errorf("%s did not stop in time: %w", one.name, ctx.Err())
		}
	}
	return nil
}

func (p *Parts) closeAll() error {
	var errs []error
	for i := len(p.closers) - 1; i >= 0; i-- {
		if err := p.closers[i].close(); err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", p.closers[i].name, err))
		}
	}
	return errors.Join(errs...)
}
