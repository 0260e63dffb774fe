package peers

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/wirestring"
)

const (
	// dialTimeout is long enough for a distant broker, and lets requests to a dead one fail promptly.
	dialTimeout = 5 * time.Second
	// redialAfter is the backoff after a failed dial.
	redialAfter = 100 * time.Millisecond
	// A connection is considered dead if a write takes longer than writeTimeout, or a response longer than
	// responseTimeout. A live broker is expected to respond within 30 s.
	writeTimeout    = 10 * time.Second
	responseTimeout = 40 * time.Second
	// maxInFlight bounds the in-flight requests of a connection. Further requests wait.
	maxInFlight = 1000
	// maxResponseBytes limits the size of a response on a shared connection. Real responses are far smaller, with a few
	// bytes per requested partition.
	maxResponseBytes = 16 << 20
)

// connection represents one connection to a broker, from before the dial until it fails. Requests are pipelined, and
// the broker responds in order.
type connection struct {
	target target
	opened chan struct{} // closed once the dial has succeeded or the connection has ended
	places *limit.Gate   // limits the requests in flight
	turn   chan struct{} // a lock that serializes the writing of requests

	mu      sync.Mutex // guards the fields below
	socket  net.Conn   // nil before it is opened
	pending []*call    // the requests that await a response, oldest first
	sent    int32      // the number of requests sent, which is also the next correlation id
	err     error      // why the connection has ended
	redial  time.Time  // earliest time of the next dial
}

// call is a request that waits for its response.
type call struct {
	correlation int32
	sentAt      time.Time
	done        chan struct{} // closed when there is a response or an error
	body        []byte        // the response after its correlation id
	err         error
}

func newConnection(to target) *connection {
	return &connection{
		target: to, opened: make(chan struct{}), places: limit.NewGate(maxInFlight), turn: make(chan struct{}, 1),
	}
}

// isSpent reports whether the connection has ended and may be replaced.
func (c *connection) isSpent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil && !time.Now().Before(c.redial)
}

// run opens the connection and reads responses until it fails or ctx ends.
func (c *connection) run(ctx context.Context, dial func(context.Context, target) (net.Conn, error)) {
	socket, err := dial(ctx, c.target)
	if err == nil {
		err = c.open(socket)
	} else {
		c.redialLater()
	}
	if err != nil {
		c.end(err)
		return
	}
	stop := context.AfterFunc(ctx, func() { c.end(errStopped) })
	defer stop()
	c.end(c.read(socket))
}

// open installs a dialed socket, or closes it if the connection has already ended.
func (c *connection) open(socket net.Conn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		_ = socket.Close()
		return c.err
	}
	c.socket = socket
	close(c.opened)
	return nil
}

func (c *connection) redialLater() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.redial = time.Now().Add(redialAfter)
}

// read hands each response to the request that waits for it.
func (c *connection) read(socket net.Conn) error {
	from := bufio.NewReader(socket)
	for {
		frame, err := readFrame(from)
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return fmt.Errorf("no response for %s", responseTimeout)
			}
			return err
		}
		if err := c.deliverResponse(frame); err != nil {
			return err
		}
	}
}

func readFrame(from io.Reader) ([]byte, error) {
	var header [4]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(header[:]))
	if size < 4 || size > maxResponseBytes {
		return nil, fmt.Errorf("invalid response size %d: the peer is not a broker, or uses another protocol", size)
	}
	var frame bytes.Buffer // grows as data arrives, instead of trusting the size in the header
	_, err := io.CopyN(&frame, from, int64(size))
	return frame.Bytes(), err
}

// deliverResponse delivers a response frame to the oldest pending request, and sets the read deadline for the next one.
func (c *connection) deliverResponse(frame []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	correlation := int32(binary.BigEndian.Uint32(frame))
	if len(c.pending) == 0 || c.pending[0].correlation != correlation {
		return fmt.Errorf("unexpected response to request %d", correlation)
	}
	call := c.pending[0]
	c.pending[0], c.pending = nil, c.pending[1:]
	call.body = frame[4:]
	close(call.done)
	c.places.Leave()
	return c.setDeadline()
}

// setDeadline sets the read deadline from the oldest pending request. The caller must hold mu.
func (c *connection) setDeadline() error {
	var at time.Time // zero clears the deadline
	if len(c.pending) > 0 {
		at = c.pending[0].sentAt.Add(responseTimeout)
	}
	return c.socket.SetReadDeadline(at)
}

// end closes the connection, and fails its pending requests with reason. Only the first call has an effect.
func (c *connection) end(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	c.err = reason
	if c.socket != nil {
		_ = c.socket.Close()
	} else {
		close(c.opened)
	}
	for _, call := range c.pending {
		call.err = reason
		close(call.done)
		c.places.Leave()
	}
	c.pending = nil
}

// send sends a request and waits for its response, which is dropped if it comes after the end of ctx.
func (c *connection) send(ctx context.Context, formatter *kmsg.RequestFormatter, request kmsg.Request) (
	kmsg.Response, error,
) {
	select {
	case <-c.opened:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := c.places.Enter(ctx); err != nil {
		return nil, err
	}
	call, err := c.write(ctx, formatter, request)
	if err != nil {
		return nil, err
	}
	select {
	case <-call.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if call.err != nil {
		return nil, call.err
	}
	return decode(request, call.body)
}

// write sends a request. The caller has acquired an in-flight slot, which is released on the response or on failure.
func (c *connection) write(ctx context.Context, formatter *kmsg.RequestFormatter, request kmsg.Request) (
	*call, error,
) {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		c.places.Leave()
		return nil, ctx.Err()
	}
	defer func() { <-c.turn }()
	frame := formatter.AppendRequest(nil, request, c.sent) // only the holder of the turn changes c.sent
	if frame == nil {
		c.places.Leave()
		return nil, wirestring.ErrTooLong
	}
	call, err := c.enqueue()
	if err != nil {
		return nil, err
	}
	err = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err == nil {
		_, err = c.socket.Write(frame)
	}
	if err != nil {
		c.end(err)
	}
	return call, nil // a write error is delivered through call
}

func (c *connection) enqueue() (*call, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		c.places.Leave()
		return nil, c.err
	}
	call := &call{correlation: c.sent, sentAt: time.Now(), done: make(chan struct{})}
	c.sent++
	c.pending = append(c.pending, call)
	if len(c.pending) > 1 {
		return call, nil
	}
	return call, c.setDeadline()
}

// decode parses the response to a request.
func decode(request kmsg.Request, body []byte) (kmsg.Response, error) {
	response := request.ResponseKind()
	response.SetVersion(request.GetVersion())
	if response.IsFlexible() {
		reader := bytes.NewReader(body)
		if err := skipTags(reader); err != nil {
			return nil, fmt.Errorf("parse the response header: %w", err)
		}
		body = body[len(body)-reader.Len():]
	}
	if err := response.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("parse the response: %w", err)
	}
	return response, nil
}

// skipTags skips the tagged fields of a header.
func skipTags(from *bytes.Reader) error {
	count, err := binary.ReadUvarint(from)
	for ; err == nil && count > 0; count-- {
		if _, err = binary.ReadUvarint(from); err != nil {
			break
		}
		var size uint64
		if size, err = binary.ReadUvarint(from); err == nil && size > uint64(from.Len()) {
			err = io.ErrUnexpectedEOF
		}
		if err == nil {
			_, err = from.Seek(int64(size), io.SeekCurrent)
		}
	}
	return err
}
