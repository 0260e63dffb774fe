package server

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/memory"
)

const (
	// uncountedFrame is the largest frame that does not count against the memory limits. Each connection holds at most one
	// frame, which bounds their total memory.
	uncountedFrame = 4 << 10
	// directFrame is the largest frame that is always allocated in full based on its length prefix alone.
	directFrame = 64 << 10
	// firstStep is the initial buffer size for a frame above directFrame. The buffer grows only after that many bytes have
	// arrived.
	firstStep = 4 << 10
	// smallFrame is the largest pipelined request for which the previous response may be held back, to send both responses
	// in one write.
	smallFrame = 256 << 10
	// growth is the factor by which a full frame buffer grows.
	growth = 32
	// minBytesPerSecond is the slowest rate at which a client may send a frame: the whole frame must arrive within
	// FrameTimeout plus its transfer time at this rate. It keeps a client from trickling a frame forever.
	minBytesPerSecond = 4 << 10
)

var (
	errIdle         = errors.New("idle timeout")
	errFrameTimeout = errors.New("timed out reading a request")
)

// frameSizeError is returned for a request whose length prefix is out of bounds.
type frameSizeError struct {
	size  int32
	limit int32
}

func (e *frameSizeError) Error() string {
	text := fmt.Sprintf("invalid request size %d: must be between %d and %d bytes", e.size, wire.MinRequestSize, e.limit)
	switch uint32(e.size) >> 8 {
	case 'G'<<16 | 'E'<<8 | 'T', 'P'<<16 | 'O'<<8 | 'S', 'H'<<16 | 'E'<<8 | 'A', 'P'<<16 | 'U'<<8 | 'T':
		return text + " (is this an HTTP client?)"
	case 0x160301, 0x160303:
		return text + " (is this a TLS client? the listener is plaintext)"
	}
	return text
}

// frame is one request's bytes, without the length prefix.
type frame struct {
	*wire.Buffer
	size    int   // the frame's size; the buffer may be larger
	counted int64 // the bytes reserved from budget
	budget  *memory.Pool
	waited  time.Duration // time spent waiting for the budget
}

// Bytes returns the frame's content.
func (f frame) Bytes() []byte { return f.Buffer.Bytes()[:f.size] }

// frameReader reads frames from a connection. It allocates memory in proportion to the bytes that the client has
// actually sent.
type frameReader struct {
	connection *connection
	prefix     [lengthPrefixSize + wire.PrefixSize]byte
	carried    int           // the number of bytes of the next frame that are already in prefix
	lastRead   time.Time     // when bytes last arrived
	deadline   time.Time     // the read deadline set on the connection; zero means none
	frameBegan time.Time     // when the current frame began to arrive; zero between frames
	resumed    time.Duration // when the reader last started or resumed, relative to the opening of the connection
	frameSize  int32
	lastSize   int32 // size of the last frame that was read completely
	holding    bool  // memory is reserved for the current frame
	ready      readyReader
}

// next reads one frame. Length, API key and version are checked before any memory is taken for the rest.
func (r *frameReader) next() (frame, error) {
	n, err := r.begin()
	if err != nil {
		return frame{}, err
	}
	limit := r.connection.server.config.MaxRequestBytes
	r.frameSize = int32(binary.BigEndian.Uint32(r.prefix[:]))
	if r.frameSize < wire.MinRequestSize || r.frameSize > limit {
		return frame{}, &frameSizeError{r.frameSize, limit}
	}
	if n < len(r.prefix) {
		if _, err := r.fill(r.prefix[n:], len(r.prefix)-n); err != nil {
			return frame{}, err
		}
	}
	if err := wire.CheckPrefix(r.prefix[lengthPrefixSize:], r.frameSize); err != nil {
		return frame{}, err
	}
	if err := r.admit(); err != nil {
		return frame{}, err
	}
	return r.body(int(r.frameSize))
}

// begin reads at least the length field of the next frame into r.prefix, and returns the number of bytes there.
func (r *frameReader) begin() (filled int, err error) {
	r.frameBegan, r.frameSize = time.Time{}, 0
	if r.carried > 0 {
		if err := r.connection.awaitUnmuted(); err != nil {
			return 0, err
		}
		r.lastRead = time.Now() // handling the previous frame does not count against the client's timeout
		r.frameBegan = r.lastRead
		filled, r.carried = r.carried, 0
	}
	if filled < lengthPrefixSize {
		n, err := r.fill(r.prefix[filled:], lengthPrefixSize-filled)
		return filled + n, err
	}
	return filled, nil
}

// nextIsSmall reports whether the next frame's prefix has already arrived, and declares at most smallFrame bytes.
func (r *frameReader) nextIsSmall() bool {
	return r.carried == len(r.prefix) && binary.BigEndian.Uint32(r.prefix[:]) <= smallFrame
}

// body reads a frame whose prefix has been read and accepted.
func (r *frameReader) body(size int) (frame, error) {
	f := frame{size: size}
	step := size
	// Allocate a large frame in steps, unless the previous one was at least half as large.
	if size > directFrame && size/2 > int(r.lastSize) {
		step = firstStep
	} else if err := r.count(&f, size); err != nil {
		return frame{}, err
	}
	f.Buffer = r.buffer(step, size)
	filled := copy(f.Buffer.Bytes(), r.prefix[lengthPrefixSize:])
	for {
		n, err := r.fill(f.Buffer.Bytes()[filled:], step-filled)
		if err != nil {
			r.release(f)
			return frame{}, err
		}
		filled += n
		if step == size {
			r.carried = copy(r.prefix[:], f.Buffer.Bytes()[size:filled])
			r.lastSize = r.frameSize
			return f, nil
		}
		if err := r.count(&f, size); err != nil {
			r.release(f)
			return frame{}, err
		}
		step = min(size, filled*growth)
		larger := r.buffer(step, size)
		copy(larger.Bytes(), f.Buffer.Bytes())
		f.Release()
		f.Buffer = larger
	}
}

// buffer allocates memory for the first step bytes of a frame. If that is the whole frame, it adds room for the next
// frame's prefix, which saves a system call if the client pipelines requests.
func (r *frameReader) buffer(step, size int) *wire.Buffer {
	if step == size {
		step += len(r.prefix)
	}
	return r.connection.server.pool.Get(step)
}

// count reserves the frame's memory from the shared request budget, at most once, and waits if necessary. It reserves
// the whole size at once, so that two half-read frames cannot deadlock.
func (r *frameReader) count(f *frame, size int) error {
	if f.counted > 0 || size <= uncountedFrame {
		return nil
	}
	requests := r.connection.requestMemory()
	f.budget = requests
	if requests.TryTake(int64(size)) {
		f.counted, r.holding = int64(size), true
		return nil
	}
	if err := r.connection.sendUnsent(); err != nil {
		return err
	}
	began := r.connection.clock()
	if err := requests.Take(r.connection.info.Context, int64(size), nil); err != nil {
		return err
	}
	f.counted, f.waited = int64(size), r.connection.clock()-began
	r.holding = true
	// The wait for memory does not count against the client's timeout.
	r.frameBegan, r.lastRead = r.frameBegan.Add(f.waited), r.lastRead.Add(f.waited)
	return nil
}

// release gives a frame's memory back.
func (r *frameReader) release(f frame) {
	f.Release()
	r.holding = false
	if f.counted > 0 {
		f.budget.Adjust(-f.counted)
	}
}

// fill reads at least atLeast bytes into p. If the client closes the connection, it returns io.EOF between frames and
// io.ErrUnexpectedEOF within a frame.
func (r *frameReader) fill(p []byte, atLeast int) (int, error) {
	filled := 0
	for filled < atLeast {
		if r.frameBegan.IsZero() {
			if err := r.connection.awaitUnmuted(); err != nil {
				return filled, err
			}
		}
		if err := r.arm(); err != nil {
			return filled, err
		}
		n, err := r.read(p[filled:])
		if n > 0 {
			r.lastRead = time.Now()
			if r.frameBegan.IsZero() {
				r.frameBegan = r.lastRead
			}
			filled += n
			continue
		}
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded): // does not match ETIMEDOUT, which means that the peer is dead
			r.deadline = time.Time{} // expired; arm decides whether that is a timeout
		case err == io.EOF && !r.frameBegan.IsZero():
			return filled, io.ErrUnexpectedEOF
		case err != nil:
			return filled, err
		}
	}
	return filled, nil
}

// read reads the available bytes. It sends any held responses before it blocks.
func (r *frameReader) read(p []byte) (int, error) {
	c := r.connection
	if c.sender.tls != nil {
		return c.sender.tls.read(p)
	}
	if len(c.unsent) > 0 {
		if n := r.ready.read(c.sender.raw, p); n > 0 {
			return n, nil
		}
		if err := c.sendUnsent(); err != nil {
			return 0, err
		}
	}
	return c.conn.Read(p)
}

// arm returns an error if the client has timed out, and otherwise ensures that the read deadline is no later than the
// timeout. It keeps an earlier deadline, because setting one for each read costs more than the read.
func (r *frameReader) arm() error {
	select {
	case <-r.connection.server.draining:
		return errDraining
	default:
	}
	now := time.Now()
	due, reason := r.due(now)
	if !due.After(now) {
		return reason
	}
	if !r.deadline.IsZero() && !r.deadline.After(due) {
		return nil
	}
	r.deadline = due
	if err := r.connection.conn.SetReadDeadline(due); err != nil {
		return err
	}
	// A shutdown may have begun meanwhile, and the deadline that stopReading set may have been overwritten.
	select {
	case <-r.connection.server.draining:
		return errDraining
	default:
		return nil
	}
}

// due returns when the wait for the client times out, and the error to report then.
func (r *frameReader) due(now time.Time) (time.Time, error) {
	config := r.connection.server.config
	if r.connection.awaitsLogin() {
		return r.connection.sender.opened.Add(login.Timeout), errLoginTimeout
	}
	if r.frameBegan.IsZero() {
		active := r.active(now)
		idle := active.Add(config.IdleTimeout)
		if resumed := r.connection.sender.opened.Add(r.resumed); resumed.After(active) {
			active = resumed
		}
		if silent := active.Add(cmp.Or(config.RestAfter, restAfter)); r.connection.sender.raw != nil && silent.Before(idle) {
			return silent, errSilent
		}
		return idle, errIdle
	}
	paused := r.lastRead.Add(config.FrameTimeout)
	whole := r.frameBegan.Add(config.FrameTimeout)
	// Allow extra time for a large frame, unless other requests are waiting for its memory.
	if !r.holding || !r.connection.server.requests.Contended() {
		whole = whole.Add(time.Duration(r.frameSize) * time.Second / minBytesPerSecond)
	}
	if whole.Before(paused) {
		paused = whole
	}
	return paused, errFrameTimeout
}

// active returns when the connection was last in use: the latest of its last read, its last write and the end of its
// throttle time. It returns now while responses are pending.
func (r *frameReader) active(now time.Time) time.Time {
	if r.connection.queuedReplies.Load() > 0 || len(r.connection.unsent) > 0 {
		return now // the client waits for us
	}
	active := r.lastRead
	if sent := r.connection.sender.lastSent(); sent.After(active) {
		active = sent
	}
	if unmuted := r.connection.unmutedAt(); unmuted.After(active) {
		active = unmuted
	}
	return active
}
