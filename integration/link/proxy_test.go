//go:build integration

package link

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/network"
)

// proxy sees the plaintext Kafka requests that one cluster sends to another, and can change the responses.
type proxy struct {
	mu    sync.Mutex
	hooks []*func(exchange)
}

type exchange struct {
	address, clientID string
	request           kmsg.Request
	response          kmsg.Response
}

// intercept calls a hook before each response is delivered. It may change the response, or sleep to delay it.
// Connections call it concurrently.
func (p *proxy) intercept(hook func(exchange)) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hooks = append(p.hooks, &hook)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hooks = slices.DeleteFunc(slices.Clone(p.hooks), func(other *func(exchange)) bool { return other == &hook })
	}
}

// rewrite is intercept for one API.
func rewrite[Request kmsg.Request, Response kmsg.Response](w *world, hook func(Request, Response)) (remove func()) {
	return w.intercept(func(e exchange) {
		if request, matches := e.request.(Request); matches {
			hook(request, e.response.(Response))
		}
	})
}

// apply passes a response through the hooks. Frames include their size.
func (p *proxy) apply(address string, request, response []byte) ([]byte, error) {
	p.mu.Lock()
	hooks := p.hooks
	p.mu.Unlock()
	if len(hooks) == 0 {
		return response, nil
	}
	sent, received := kbin.Reader{Src: request[4:]}, kbin.Reader{Src: response[8:]}
	e := exchange{address: address, request: kmsg.RequestForKey(sent.Int16())}
	e.request.SetVersion(sent.Int16())
	sent.Int32() // the correlation id
	if id := sent.NullableString(); id != nil {
		e.clientID = *id
	}
	e.response = e.request.ResponseKind()
	if e.request.IsFlexible() {
		kmsg.SkipTags(&sent)
	}
	if e.request.Key() == kmsg.ApiVersions.Int16() {
		if binary.BigEndian.Uint16(received.Src) != 0 {
			return response, nil // an error may have another version than the request
		}
	} else if e.response.IsFlexible() {
		kmsg.SkipTags(&received)
	}
	if err := errors.Join(e.request.ReadFrom(sent.Src), e.response.ReadFrom(received.Src)); err != nil {
		return nil, err
	}
	for _, hook := range hooks {
		(*hook)(e)
	}
	frame := e.response.AppendTo(slices.Clone(response[:len(response)-len(received.Src)]))
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame, nil
}

// proxiedNetwork leads a cluster's connections to port 9092 of other clusters through the proxy.
type proxiedNetwork struct {
	network.Network
	proxy   *proxy
	cluster string
}

func (n proxiedNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil || strings.HasPrefix(address, n.cluster) || !strings.HasSuffix(address, ":9092") {
		return conn, err
	}
	return &proxiedConn{Conn: conn, proxy: n.proxy, address: address}, nil
}

type proxiedConn struct {
	net.Conn
	proxy           *proxy
	address         string
	received, ready []byte // before and after the hooks

	mu   sync.Mutex
	sent []byte // the requests without a response
}

func (c *proxiedConn) Write(data []byte) (int, error) {
	c.mu.Lock()
	c.sent = append(c.sent, data...)
	c.mu.Unlock()
	return c.Conn.Write(data)
}

func (c *proxiedConn) Read(into []byte) (n int, err error) {
	for len(c.ready) == 0 && err == nil {
		if response := takeFrame(&c.received); response != nil {
			c.mu.Lock()
			request := takeFrame(&c.sent)
			c.mu.Unlock()
			c.ready, err = c.proxy.apply(c.address, request, response)
			continue
		}
		c.received = slices.Grow(c.received, 4096)
		n, err = c.Conn.Read(c.received[len(c.received):cap(c.received)])
		c.received = c.received[:len(c.received)+n]
	}
	n = copy(into, c.ready)
	c.ready = c.ready[n:]
	return n, err
}

// takeFrame removes the first frame from a stream, or returns nil if that is incomplete.
func takeFrame(stream *[]byte) (frame []byte) {
	if data := *stream; len(data) >= 4 {
		if size := 4 + int(binary.BigEndian.Uint32(data)); size <= len(data) {
			frame, *stream = data[:size:size], data[size:]
		}
	}
	return frame
}
