package source

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

const (
	// maxResponseBytes limits the size of a response. It allows for a fetched batch ten times as large as Kafka's default
	// request size limit.
	maxResponseBytes = 1 << 30
	// A Line always keeps a read buffer of about keptBytes. It keeps a larger buffer for keepLargeFor after the last large
	// response.
	keptBytes    = 64 << 10
	keepLargeFor = 10 * time.Second
)

var errNotKafka = errors.New("the response is not of the Kafka protocol")

// Line is a connection to one broker of the source, whose cluster id has been verified. It is not safe for concurrent
// use.
type Line struct {
	client    *Client
	broker    kafka.BrokerID
	address   string
	bootstrap []string // the bootstrap servers through which the address was found
	socket    net.Conn
	stream    io.ReadWriter // the socket, or TLS over it
	versions  map[int16]kmsg.ApiVersionsResponseApiKey
	opened    time.Time
	renewAt   time.Time // when to reconnect, ahead of the SASL session's expiry; zero if it never expires
	// deniedConfigList is true once the source has rejected ListConfigResources. The request is then not repeated on this
	// connection, to keep it out of the source's audit log.
	deniedConfigList bool

	sent    int32
	out, in []byte
	large   time.Time // the time of the last response larger than keptBytes
}

// Close closes the connection.
func (l *Line) Close() { _ = l.socket.Close() }

// Version returns the highest version of an API that the broker supports, or -1.
func (l *Line) Version(key int16) int16 {
	if supported, found := l.versions[key]; found {
		return supported.MaxVersion
	}
	return -1
}

// Send sends a request, lowering its version if the broker does not support it. Byte slices in the response are valid
// until the next call. After an error the line must be closed. The second context, which asks to end a fetch early, is
// ignored because Kafka has no way to do that.
func (l *Line) Send(ctx, _ context.Context, request kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	if l.expiring() {
		renewed, err := l.client.Open(ctx, l.broker)
		if err != nil {
			return nil, err
		}
		l.Close()
		*l = *renewed
	}
	return l.send(ctx, request, timeout)
}

func (l *Line) expiring() bool { return !l.renewAt.IsZero() && !time.Now().Before(l.renewAt) }

func (l *Line) send(ctx context.Context, request kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	name := kmsg.NameForKey(request.Key())
	if l.versions != nil {
		supported, found := l.versions[request.Key()]
		if !found || request.GetVersion() < supported.MinVersion {
			return nil, fmt.Errorf("%w: %s", ErrUnsupported, name)
		}
		request.SetVersion(min(request.GetVersion(), supported.MaxVersion))
	}
	socket := l.socket
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	response, err := l.exchange(request, timeout)
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, fmt.Errorf("%s to %s: %w", name, l.address, err)
	}
	return response, nil
}

// call sends a request in the given version, or in the broker's highest if that is lower. The response stays valid
// after later requests on l.
func call[R kmsg.Response](ctx context.Context, l *Line, request kmsg.Request, version int16) (R, error) {
	request.SetVersion(version)
	response, err := l.send(ctx, request, requestTimeout)
	l.in = nil
	typed, _ := response.(R)
	return typed, err
}

func (l *Line) exchange(request kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	if err := l.socket.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	l.sent++
	l.out = l.client.formatter.AppendRequest(l.out[:0], request, l.sent)
	if l.out == nil {
		return nil, wirestring.ErrTooLong
	}
	if _, err := l.stream.Write(l.out); err != nil {
		return nil, err
	}
	if err := l.read(timeout); err != nil {
		return nil, err
	}
	response, body := request.ResponseKind(), kbin.Reader{Src: l.in}
	response.SetVersion(request.GetVersion())
	if response.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
		for tags := body.Uvarint(); tags > 0 && body.Ok(); tags-- {
			body.Uvarint()
			body.Span(int(body.Uvarint()))
		}
	}
	if err := response.ReadFrom(body.Src); err != nil {
		return nil, fmt.Errorf("parse the response: %w", err)
	}
	return response, nil
}

// read reads a response into l.in. The timeout restarts whenever bytes arrive, so that a large response gets through a
// slow network.
func (l *Line) read(timeout time.Duration) error {
	var header [8]byte
	if _, err := io.ReadFull(l.stream, header[:]); err != nil {
		return err
	}
	size := int(int32(binary.BigEndian.Uint32(header[:]))) - 4
	if size < 0 || size > maxResponseBytes || int32(binary.BigEndian.Uint32(header[4:])) != l.sent {
		return errNotKafka
	}
	if size > keptBytes {
		l.large = time.Now()
	} else if cap(l.in) > 2*keptBytes && time.Since(l.large) > keepLargeFor {
		l.in = nil
	}
	for l.in = l.in[:0]; len(l.in) < size; {
		if len(l.in) == cap(l.in) { // grow as data arrives, instead of trusting the size in the header
			l.in = slices.Grow(l.in, min(size-len(l.in), max(3*len(l.in), keptBytes)))
		}
		n, err := l.stream.Read(l.in[len(l.in):min(size, cap(l.in))])
		if l.in = l.in[:len(l.in)+n]; len(l.in) == size {
			break
		}
		if err == nil {
			err = l.socket.SetDeadline(time.Now().Add(timeout))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
