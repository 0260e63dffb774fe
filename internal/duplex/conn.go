package duplex

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// headerBytes is the size of a frame header: the frame type, the method, the call id and the body size.
const headerBytes = 1 + 1 + 8 + 4

// The types of frames.
const (
	frameRequest byte = iota + 1
	frameCancel
	frameResponse
	frameError
)

// ErrClosed is returned by Call once the stream has ended.
var ErrClosed = errors.New("the connection to the other process is closed")

// Handler serves a call. Its context ends when the caller's context ends or the stream closes.
type Handler func(ctx context.Context, request []byte) ([]byte, error)

type frame struct {
	kind, method byte
	call         uint64
	body         []byte
}

// Conn is one end of a stream.
type Conn struct {
	stream   io.ReadWriteCloser
	handlers map[byte]Handler
	out      chan frame
	closed   chan struct{}

	mu      sync.Mutex // guards the fields below
	calls   uint64
	waiting map[uint64]chan frame
	serving map[uint64]context.CancelFunc
}

// New returns a Conn for one end of a stream. Call Run to start it. Closing the stream must interrupt its reads and
// writes.
func New(stream io.ReadWriteCloser) *Conn {
	return &Conn{
		stream: stream, handlers: map[byte]Handler{}, out: make(chan frame), closed: make(chan struct{}),
		waiting: map[uint64]chan frame{}, serving: map[uint64]context.CancelFunc{},
	}
}

// Serve sets the handler of a method. Call it before Run.
func (c *Conn) Serve(method byte, handler Handler) { c.handlers[method] = handler }

// Closed returns a channel that is closed when the stream has ended. Handlers may still be running at that time.
func (c *Conn) Closed() <-chan struct{} { return c.closed }

// Run sends and serves calls until the stream ends or ctx is done. It then closes the stream and waits for running
// handlers.
func (c *Conn) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() {
		<-ctx.Done()
		close(c.closed)
		_ = c.stream.Close()
	})
	running.Go(func() {
		defer stop()
		c.write()
	})
	for {
		f, err := c.read()
		if err != nil {
			return
		}
		c.mu.Lock()
		switch {
		case f.kind == frameRequest:
			call, cancel := context.WithCancel(ctx)
			c.serving[f.call] = cancel
			running.Go(func() {
				defer cancel()
				c.handle(call, f)
			})
		case f.kind == frameCancel:
			if cancel := c.serving[f.call]; cancel != nil {
				cancel()
			}
		case c.waiting[f.call] != nil:
			c.waiting[f.call] <- f // buffered, so it does not block
			delete(c.waiting, f.call)
		}
		c.mu.Unlock()
	}
}

func (c *Conn) read() (frame, error) {
	var header [headerBytes]byte
	if _, err := io.ReadFull(c.stream, header[:]); err != nil {
		return frame{}, err
	}
	f := frame{kind: header[0], method: header[1], call: binary.BigEndian.Uint64(header[2:])}
	if f.kind < frameRequest || f.kind > frameError {
		return f, fmt.Errorf("unknown frame type %d", f.kind)
	}
	f.body = make([]byte, binary.BigEndian.Uint32(header[10:]))
	_, err := io.ReadFull(c.stream, f.body)
	return f, err
}

func (c *Conn) write() {
	for {
		select {
		case <-c.closed:
			return
		case f := <-c.out:
			header := binary.BigEndian.AppendUint64([]byte{f.kind, f.method}, f.call)
			_, err := c.stream.Write(binary.BigEndian.AppendUint32(header, uint32(len(f.body))))
			if err == nil && len(f.body) > 0 {
				_, err = c.stream.Write(f.body)
			}
			if err != nil {
				return
			}
		}
	}
}

func (c *Conn) send(f frame) {
	select {
	case c.out <- f:
	case <-c.closed:
	}
}

func (c *Conn) handle(ctx context.Context, request frame) {
	var (
		body []byte
		err  error
	)
	if handler := c.handlers[request.method]; handler != nil {
		body, err = handler(ctx, request.body)
	} else {
		err = fmt.Errorf("unknown method %d", request.method)
	}
	c.mu.Lock()
	delete(c.serving, request.call)
	c.mu.Unlock()
	if err != nil {
		c.send(frame{kind: frameError, call: request.call, body: []byte(err.Error())})
		return
	}
	c.send(frame{kind: frameResponse, call: request.call, body: body})
}

// Call calls a method at the other end and waits for its response. A handler's error arrives as text, without its type.
// The caller must not modify request, even after Call returns.
func (c *Conn) Call(ctx context.Context, method byte, request []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	response := make(chan frame, 1)
	c.mu.Lock()
	c.calls++
	call := c.calls
	c.waiting[call] = response
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.waiting, call)
	}()
	c.send(frame{kind: frameRequest, method: method, call: call, body: request})
	select {
	case f := <-response:
		if f.kind == frameError {
			return nil, errors.New(string(f.body))
		}
		return f.body, nil
	case <-ctx.Done():
		c.send(frame{kind: frameCancel, call: call})
		return nil, ctx.Err()
	case <-c.closed:
		return nil, ErrClosed
	}
}
