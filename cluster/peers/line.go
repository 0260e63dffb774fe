package peers

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// Line is a dedicated connection to a broker, for requests that may wait long or have large responses. Only one
// goroutine may use it.
type Line struct {
	maxResponseBytes int64

	client *Client
	target target
	socket net.Conn
	from   *bufio.Reader // reads from socket
	sent   int32         // the number of requests sent, which is also the next correlation id
	out    []byte
	in     bytes.Buffer
	large  time.Time  // time of the last response larger than keptResponseBytes
	nudged chan error // receives the result of Line.nudge, which runs in its own goroutine
}

const (
	// keptResponseBytes is the buffer size that a line retains while responses are small.
	keptResponseBytes = 64 << 10
	// keepLargeFor is how long a Line retains a large buffer after its last large response. Small and large responses
	// alternate under load.
	keepLargeFor = 10 * time.Second
)

// Open connects to a broker. The caller closes the line.
func (c *Client) Open(ctx context.Context, broker kafka.BrokerID) (*Line, error) {
	to, err := c.target(broker)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	socket, err := c.dial(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	return c.newLine(socket, to, c.options.MaxResponseBytes), nil
}

// Close closes the connection.
func (l *Line) Close() { _ = l.socket.Close() }

// Send sends a request at its preset version, and waits for the response, with patience as the timeout. Byte slices in
// the response are valid until the next call. After an error, the line is unusable.
//
// Cancelling calm asks for an early response: Send then writes a second request, which makes the broker answer a
// waiting follower fetch at once.
func (l *Line) Send(ctx, calm context.Context, request kmsg.Request, patience time.Duration) (kmsg.Response, error) {
	defer context.AfterFunc(ctx, l.Close)()
	body, err := l.exchange(calm, request, patience)
	if err != nil {
		return nil, l.failed(ctx, request, err)
	}
	response, err := decode(request, body)
	if err != nil {
		return nil, l.failed(ctx, request, err)
	}
	return response, nil
}

func (l *Line) failed(ctx context.Context, request kmsg.Request, err error) error {
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return fmt.Errorf("%s to %s: %w", kmsg.NameForKey(request.Key()), l.socket.RemoteAddr(), err)
}

func (l *Line) exchange(calm context.Context, request kmsg.Request, patience time.Duration) ([]byte, error) {
	if err := l.socket.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	correlation := l.sent
	if err := l.write(request); err != nil {
		return nil, err
	}
	spare := context.AfterFunc(calm, func() { l.nudged <- l.nudge() })
	body, err := l.read(correlation)
	if spare() {
		return body, err
	}
	if err := cmp.Or(err, <-l.nudged); err != nil {
		return nil, err
	}
	size, err := l.readHeader(correlation + 1)
	if err == nil {
		_, err = l.from.Discard(int(size))
	}
	return body, err
}

// nudge sends an ApiVersions request, which makes the broker respond to a waiting fetch. If the broker's process has
// been replaced, nudge closes the connection instead, because no response may ever come.
func (l *Line) nudge() error {
	if registered, _ := l.client.target(l.target.broker); registered != l.target {
		l.Close()
	}
	return l.write(kmsg.NewPtrApiVersionsRequest())
}

func (l *Line) write(request kmsg.Request) error {
	l.out = l.client.formatter.AppendRequest(l.out[:0], request, l.sent)
	if l.out == nil {
		return wirestring.ErrTooLong
	}
	l.sent++
	_, err := l.socket.Write(l.out)
	return err
}

// readHeader reads a response's size and correlation id, validates both, and returns the size of the body.
func (l *Line) readHeader(correlation int32) (int64, error) {
	var header [8]byte
	if _, err := io.ReadFull(l.from, header[:]); err != nil {
		return 0, err
	}
	size := int64(int32(binary.BigEndian.Uint32(header[:4]))) - 4
	if got := int32(binary.BigEndian.Uint32(header[4:])); size < 0 || size > l.maxResponseBytes || got != correlation {
		return 0, fmt.Errorf("received a response of %d bytes to request %d, expected request %d", size, got, correlation)
	}
	return size, nil
}

// read returns the response body, which is valid until the next call.
func (l *Line) read(correlation int32) ([]byte, error) {
	size, err := l.readHeader(correlation)
	if err != nil {
		return nil, err
	}
	if size > keptResponseBytes {
		l.large = time.Now()
	} else if l.in.Cap() > 2*keptResponseBytes && time.Since(l.large) > keepLargeFor {
		l.in = bytes.Buffer{}
	}
	l.in.Reset()
	if _, err := io.CopyN(&l.in, l.from, size); err != nil { // grow as data arrives, instead of trusting size
		return nil, err
	}
	return l.in.Bytes(), nil
}
