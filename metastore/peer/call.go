package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// The framing of calls. A call connection carries requests in one direction, and responses, in any order, in the other.
// Numbers are big endian:
//
//	4 bytes  length of the rest of the frame
//	4 bytes  call number, which the response echoes
//	1 byte   request: the kind of call; response: 0, or 1 if the body is an error message
//	4 bytes  request only: the caller's timeout in milliseconds
//	rest     the body
const (
	callHeadSize     = 4 + 1 + 4
	responseHeadSize = 4 + 1

	responseOK     = 0
	responseFailed = 1

	// maxMessage is the maximum size of a request or response. The largest messages are commands that create many topics
	// with their settings.
	maxMessage = 64 << 20
	// maxCalls limits the calls handled concurrently for one connection. At the limit, the node stops reading from the
	// connection.
	maxCalls = 256
	// maxCallTime caps the timeout that a caller can request for a call.
	maxCallTime = 10 * time.Minute
	// writeTimeout bounds the time for writing a request or a response. It also bounds the wait for the rest of a partly
	// received message, and for raft to accept a message.
	writeTimeout = 10 * time.Second
	// silence is how long a connection may receive nothing before a waiting call pings the other node, and before an
	// abandoned call closes the connection.
	silence = 2 * time.Second
	// addressLife is how long a connection is reused if its target is only an address, with no node or directory id.
	// Another node may take over the address.
	addressLife = 5 * time.Second
	// callBuffer is the size of a connection's read buffer, which is enough for most calls.
	callBuffer = 512
)

// ErrNotSent means that the other node did not receive the call, so it had no effect.
var ErrNotSent = errors.New("the request was not sent")

// target is the destination of a call.
type target struct {
	address   string
	directory kafka.UUID     // the required metadata directory id, or zero for any
	node      kafka.BrokerID // the required node id, or kafka.NoBroker for any
}

// Call sends a request to the node at address, and returns that node's identity and response. Unless directory is zero,
// it must be the id of the node's metadata directory. After any error but ErrNotSent, the request may or may not have
// been executed.
func (n *Node) Call(
	ctx context.Context, address string, directory kafka.UUID, kind byte, request []byte,
) (by Identity, response []byte, err error) {
	return n.call(ctx, target{address: address, directory: directory, node: kafka.NoBroker}, kind, request)
}

// CallNode is like Call, but identifies the target by its node id. If a different node is at the address, it fails with
// ErrNotSent.
func (n *Node) CallNode(
	ctx context.Context, node kafka.BrokerID, address string, kind byte, request []byte,
) ([]byte, error) {
	_, response, err := n.call(ctx, target{address: address, node: node}, kind, request)
	return response, err
}

func (n *Node) call(ctx context.Context, to target, kind byte, request []byte,
) (by Identity, response []byte, err error) {
	conn, by, err := n.connection(ctx, to)
	if err != nil {
		return by, nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	conn.active.Add(1)
	defer conn.active.Add(-1)
	response, err = conn.call(ctx, kind, request, true)
	return conn.by, response, err
}

// connection returns the cached connection to a target, or dials a new one if none is usable.
func (n *Node) connection(ctx context.Context, to target) (*callConn, Identity, error) {
	self := n.options.Self()
	n.mu.Lock()
	known := n.calls[to]
	n.mu.Unlock()
	if known.serves(self, to) {
		return known, known.by, nil
	}
	conn, by, err := n.dial(ctx, to.address, preamble{purpose: purposeCall, from: self, to: to.directory})
	if err != nil {
		return nil, by, err
	}
	if to.node != kafka.NoBroker && by.Node != to.node {
		_ = conn.Close()
		return nil, by, fmt.Errorf("%s reaches node %d, not node %d", to.address, by.Node, to.node)
	}
	c := &callConn{
		conn: conn, from: self, by: by, writing: make(chan struct{}, 1), broken: make(chan struct{}),
		waiting: map[uint32]chan callResult{}, lastRead: time.Now(), ping: n.options.Ping, opened: time.Now(),
	}
	n.mu.Lock()
	other := n.calls[to]
	if other.serves(self, to) { // another goroutine dialled at the same time
		n.mu.Unlock()
		return other, other.by, conn.Close()
	}
	n.calls[to] = c
	n.mu.Unlock()
	if other != nil {
		// The replaced connection may still be open, for example if it predates this node's joining a cluster.
		_ = other.conn.Close()
	}
	if !n.spawn(conn, func() bool { c.read(); return false }) {
		close(c.broken)
		return nil, by, errors.Join(net.ErrClosed, conn.Close())
	}
	return c, by, nil
}

// callConn is this node's end of a connection over which it calls another.
type callConn struct {
	conn    net.Conn
	from    Identity // this node's identity when it opened the connection
	by      Identity
	opened  time.Time
	active  atomic.Int32  // calls in progress
	ping    byte          // see Options.Ping
	writing chan struct{} // capacity 1; the write lock
	broken  chan struct{} // closed when the read loop ends

	mu       sync.Mutex // guards the fields below
	next     uint32
	waiting  map[uint32]chan callResult
	lastRead time.Time
	// abandonedSince is the start time of the earliest call that began after lastRead and was abandoned by its caller;
	// zero if there is none.
	abandonedSince time.Time
}

type callResult struct {
	data []byte
	err  error
}

// serves reports whether a connection, which may be nil, can be used for the next call to a target.
func (c *callConn) serves(self Identity, to target) bool {
	if c == nil || c.from != self || c.isBroken() {
		return false
	}
	anybody := to.node == kafka.NoBroker && to.directory.IsZero()
	return !anybody || c.active.Load() > 0 || time.Since(c.opened) < addressLife
}

func (c *callConn) isBroken() bool {
	select {
	case <-c.broken:
		return true
	default:
		return false
	}
}

// call sends a request and waits for the response. If pings is set, it checks meanwhile that the other node is alive.
func (c *callConn) call(ctx context.Context, kind byte, request []byte, pings bool) ([]byte, error) {
	if len(request) > maxMessage-callHeadSize {
		return nil, fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrNotSent, len(request), maxMessage-callHeadSize)
	}
	begun := time.Now()
	done := make(chan callResult, 1)
	c.mu.Lock()
	c.next++
	number := c.next
	c.waiting[number] = done
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		delete(c.waiting, number)
		c.mu.Unlock()
	}()
	if err := c.send(ctx, number, kind, request); err != nil {
		return nil, err
	}
	for {
		var ping <-chan time.Time
		if pings {
			ping = time.After(silence)
		}
		select {
		case got := <-done:
			return got.data, got.err
		case <-c.broken:
			select {
			case got := <-done: // the response arrived just in time
				return got.data, got.err
			default:
				return nil, fmt.Errorf("lost the connection to %s: %w", c.by, io.ErrUnexpectedEOF)
			}
		case <-ping:
			c.pingIfSilent(ctx)
		case <-ctx.Done():
			c.giveUp(begun)
			return nil, fmt.Errorf("no response from %s: %w", c.by, ctx.Err())
		}
	}
}

// pingIfSilent sends a ping if nothing was received for a while. If the ping times out, the connection is closed.
func (c *callConn) pingIfSilent(ctx context.Context) {
	c.mu.Lock()
	silent := time.Since(c.lastRead) >= silence
	c.mu.Unlock()
	if silent && ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(ctx, silence+time.Second)
		defer cancel()
		_, _ = c.call(ctx, c.ping, nil, false) // any response, even an error, shows that the node is alive
	}
}

// giveUp records an abandoned call, and closes the connection if nothing was received for a while. The host may be
// gone, which TCP would take minutes to detect.
func (c *callConn) giveUp(begun time.Time) {
	c.mu.Lock()
	if c.lastRead.Before(begun) && (c.abandonedSince.IsZero() || begun.Before(c.abandonedSince)) {
		c.abandonedSince = begun
	}
	silent := !c.abandonedSince.IsZero() && time.Since(c.abandonedSince) >= silence
	c.mu.Unlock()
	if silent {
		_ = c.conn.Close()
	}
}

// send writes a request. A partly written request is never executed.
func (c *callConn) send(ctx context.Context, number uint32, kind byte, request []byte) error {
	select {
	case c.writing <- struct{}{}:
		defer func() { <-c.writing }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotSent, ctx.Err())
	}
	timeout := maxCallTime
	if deadline, limited := ctx.Deadline(); limited {
		timeout = min(timeout, time.Until(deadline))
	}
	frame := make([]byte, 0, 4+callHeadSize+len(request))
	frame = binary.BigEndian.AppendUint32(frame, uint32(callHeadSize+len(request)))
	frame = binary.BigEndian.AppendUint32(frame, number)
	frame = append(frame, kind)
	frame = binary.BigEndian.AppendUint32(frame, uint32(max(0, timeout.Milliseconds())))
	_ = c.conn.SetWriteDeadline(time.Now().Add(min(timeout, writeTimeout)))
	if _, err := c.conn.Write(append(frame, request...)); err != nil {
		_ = c.conn.Close() // a partly written frame makes the connection unusable
		return fmt.Errorf("%w to %s: %w", ErrNotSent, c.by, err)
	}
	return nil
}

// read delivers responses to the waiting calls until the connection ends.
func (c *callConn) read() {
	defer close(c.broken)
	reader := bufio.NewReaderSize(c.conn, callBuffer)
	for awaitMessage(c.conn, reader) == nil {
		head, body, err := readMessage(reader, responseHeadSize)
		if err != nil {
			return
		}
		got := callResult{data: body}
		if head[4] != responseOK {
			got = callResult{err: fmt.Errorf("%s responded: %s", c.by, body)}
		}
		number := binary.BigEndian.Uint32(head)
		c.mu.Lock()
		c.lastRead, c.abandonedSince = time.Now(), time.Time{}
		done := c.waiting[number]
		delete(c.waiting, number)
		c.mu.Unlock()
		if done != nil {
			done <- got
		}
	}
}

// readMessage reads a length, a head and a body. It allocates only for the bytes that actually arrive.
func readMessage(source io.Reader, headSize int) (head, body []byte, err error) {
	var length [4]byte
	if _, err := io.ReadFull(source, length[:]); err != nil {
		return nil, nil, err
	}
	size := int64(binary.BigEndian.Uint32(length[:]))
	if size < int64(headSize) || size > maxMessage {
		return nil, nil, fmt.Errorf("invalid message size %d", size)
	}
	head = make([]byte, headSize)
	if _, err := io.ReadFull(source, head); err != nil {
		return nil, nil, err
	}
	body, err = io.ReadAll(io.LimitReader(source, size-int64(headSize)))
	if err == nil && int64(len(body)) != size-int64(headSize) {
		err = io.ErrUnexpectedEOF
	}
	return head, body, err
}

// serveCalls handles the calls on a connection concurrently.
func (n *Node) serveCalls(conn net.Conn, from Identity) {
	ctx, cancel := context.WithCancel(n.ctx)
	slots := make(chan struct{}, maxCalls)
	writing := make(chan struct{}, 1)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	reader := bufio.NewReaderSize(conn, callBuffer)
	for awaitMessage(conn, reader) == nil {
		head, body, err := readMessage(reader, callHeadSize)
		if err != nil {
			if !errors.Is(err, io.EOF) && n.ctx.Err() == nil {
				n.options.Logger.Debug("RPC connection from another node closed", "node", from.Node, "err", err)
			}
			return
		}
		if other := n.options.Self().Cluster; !other.IsZero() && !from.Cluster.IsZero() && other != from.Cluster {
			return // this node is in another cluster now; the next handshake reports that
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		calls.Go(func() {
			defer func() { <-slots }()
			timeout := time.Duration(binary.BigEndian.Uint32(head[5:])) * time.Millisecond
			ctx, cancel := context.WithTimeout(ctx, min(timeout, maxCallTime))
			defer cancel()
			status := byte(responseOK)
			response, err := n.options.Handle(ctx, from, head[4], body)
			if err == nil && len(response) > maxMessage-responseHeadSize {
				err = fmt.Errorf("the response has %d bytes, the limit is %d", len(response), maxMessage-responseHeadSize)
			}
			if err != nil {
				status, response = responseFailed, []byte(err.Error())
			}
			writing <- struct{}{}
			defer func() { <-writing }()
			frame := binary.BigEndian.AppendUint32(nil, uint32(responseHeadSize+len(response)))
			frame = append(frame, head[:4]...)
			frame = append(frame, status)
			_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := conn.Write(append(frame, response...)); err != nil {
				_ = conn.Close() // signals the failure to the caller
			}
		})
	}
}
