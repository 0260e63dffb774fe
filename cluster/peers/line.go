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
)

// Line is a connection to a broker for one sender alone, whose requests may wait for long and have large answers. Only
// one goroutine may use it.
type Line struct {
	maxAnswerBytes int64

	client *Client
	target target
	socket net.Conn
	from   *bufio.Reader // of the socket
	sent   int32         // how many requests, which is the correlation id of the next one
	out    []byte
	in     bytes.Buffer
	large  time.Time  // when the last answer came that was larger than keptAnswerBytes
	nudged chan error // how the writing of a nudge has ended
}

const (
	// keptAnswerBytes is how much memory a line keeps for the next answer while its broker has little to say.
	keptAnswerBytes = 64 << 10
	// keepLargeFor is how long it keeps more: under load small answers come between the large ones.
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
	return c.newLine(socket, to, c.options.MaxAnswerBytes), nil
}

// Close ends the line.
func (l *Line) Close() { _ = l.socket.Close() }

// Send sends a request in the version that it has and waits for the answer, for some time at most. What the answer has
// of bytes is valid until the next call. After an error the line is of no use any more.
//
// When calm ends the line nudges the broker: it sends one more request, at which a follower's fetch stops waiting.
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

// nudge ends the wait for a response. A process that has been replaced may never send one.
func (l *Line) nudge() error {
	if registered, _ := l.client.target(l.target.broker); registered != l.target {
		l.Close()
	}
	return l.write(kmsg.NewPtrApiVersionsRequest())
}

func (l *Line) write(request kmsg.Request) error {
	l.out = l.client.formatter.AppendRequest(l.out[:0], request, l.sent)
	l.sent++
	_, err := l.socket.Write(l.out)
	return err
}

// readHeader returns the size of an answer's body.
func (l *Line) readHeader(correlation int32) (int64, error) {
	var header [8]byte
	if _, err := io.ReadFull(l.from, header[:]); err != nil {
		return 0, err
	}
	size := int64(int32(binary.BigEndian.Uint32(header[:4]))) - 4
	if got := int32(binary.BigEndian.Uint32(header[4:])); size < 0 || size > l.maxAnswerBytes || got != correlation {
		return 0, fmt.Errorf("received a response of %d bytes to request %d, expected request %d", size, got, correlation)
	}
	return size, nil
}

// read returns the body of the answer. Its memory is used again.
func (l *Line) read(correlation int32) ([]byte, error) {
	size, err := l.readHeader(correlation)
	if err != nil {
		return nil, err
	}
	if size > keptAnswerBytes {
		l.large = time.Now()
	} else if l.in.Cap() > 2*keptAnswerBytes && time.Since(l.large) > keepLargeFor {
		l.in = bytes.Buffer{}
	}
	l.in.Reset()
	if _, err := io.CopyN(&l.in, l.from, size); err != nil { // it grows with what comes, whatever the header promises
		return nil, err
	}
	return l.in.Bytes(), nil
}
