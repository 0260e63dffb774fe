package remote

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/objectstore"
)

// errStalled is the cause with which Progress cancels a transfer that has been idle for too long.
var errStalled = errors.New("the transfer has stalled")

// Progress cancels a context when a transfer is idle for too long.
type Progress struct {
	ctx    context.Context
	paused atomic.Bool
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

// WatchProgress returns a context that is canceled when a transfer makes no progress for idle plus
// objectstore.ExtraTimeout(ctx), and the Progress that watches it.
func WatchProgress(ctx context.Context, idle time.Duration) (context.Context, *Progress) {
	idle += objectstore.ExtraTimeout(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	p := &Progress{cancel: cancel}
	p.timer = time.AfterFunc(idle, func() {
		if !p.paused.Load() {
			cancel(errStalled)
		}
	})
	p.ctx = watchdog.OnProgress(ctx, func() { p.timer.Reset(idle) })
	return p.ctx, p
}

// Touch records progress.
func (p *Progress) Touch() {
	watchdog.Progress(p.ctx)
	p.paused.Store(false)
}

// pause suspends the idle timeout until the next Touch.
func (p *Progress) pause() { p.paused.Store(true) }

// Stop stops the idle timer and cancels the context that WatchProgress returned.
func (p *Progress) Stop() {
	p.timer.Stop()
	p.cancel(nil)
}

// BodyReader is a request body that reads a range of an io.ReaderAt without buffering it. An HTTP transport may keep
// reading after it has returned a response, so call End before releasing the underlying memory or file.
type BodyReader struct {
	watch *Progress
	sent  func(bytes int64) // called after each read; may be nil

	mu      sync.Mutex // guards the fields below; held while reading, so that End waits for a read under way
	section *io.SectionReader
	closed  bool
	err     error // last error from reading section, other than io.EOF
}

var _ io.ReadSeeker = (*BodyReader)(nil)

// NewBodyReader returns a reader of a range of body.
func NewBodyReader(body io.ReaderAt, position, size int64, watch *Progress, sent func(int64)) *BodyReader {
	return &BodyReader{watch: watch, sent: sent, section: io.NewSectionReader(body, position, size)}
}

// Read implements io.Reader. After the last byte, only the attempt's timeout limits the wait for the response.
func (r *BodyReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, errors.New("the request has ended")
	}
	n, err := r.section.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	r.watch.Touch()
	if r.sent != nil {
		r.sent(int64(n))
	}
	if position, seekErr := r.section.Seek(0, io.SeekCurrent); seekErr == nil && position == r.section.Size() {
		r.watch.pause()
	}
	return n, err
}

// Seek implements io.Seeker.
func (r *BodyReader) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.section.Seek(offset, whence)
}

// End makes further reads fail. It is not called Close, because HTTP libraries would call that.
func (r *BodyReader) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// Explain replaces a request's error by its cause, if that is a stall or a failure to read the body.
func (r *BodyReader) Explain(ctx context.Context, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		return nil
	case errors.Is(context.Cause(ctx), errStalled):
		return errStalled
	case r.err != nil && ctx.Err() == nil:
		return &BodyError{Err: r.err}
	}
	return err
}

// BodyError is a failure to read the caller's body, not a failure of the store.
type BodyError struct{ Err error }

// Error implements error.
func (e *BodyError) Error() string { return "reading the body: " + e.Err.Error() }

// Unwrap implements errors.Unwrap.
func (e *BodyError) Unwrap() error { return e.Err }

// isBodyError reports whether err is a failure to read the caller's body. A canceled or expired context does not count.
func isBodyError(err error) bool {
	var body *BodyError
	return errors.As(err, &body) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}
