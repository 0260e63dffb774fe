package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/retry"
)

// connection serves one client. Its reader goroutine reads frames and runs handlers. If a response is ready and none
// is queued, the reader sends it itself, two at a time for a client that pipelines. All other responses go through a
// bounded queue to a writer goroutine, which is started on demand. The two never send concurrently: the reader only
// sends while queuedReplies is zero, and only the reader increments it.
type connection struct {
	limits *listenerLimits // the limits of the connection's listener
	server *Server
	conn   net.Conn
	// address is the client's host, the key for per-address limits.
	address string
	info    *wire.Conn
	cancel  context.CancelFunc
	frames  frameReader
	sender  sender
	session *login.Session // nil without SASL

	metrics  *listenerMetrics
	requests int64  // number of requests handled
	clientID string // client id of the last request
	hurry    func() // asks the last request's delayed reply to complete early when another request arrives; may be nil
	// afterProduce is true if the previous request was a Produce request.
	afterProduce  bool
	queue         chan pendingReply
	queuedReplies atomic.Int64   // replies in the queue or being sent by the writer
	unsent        []pendingReply // ready responses that the reader holds back (see mayWait); empty while queuedReplies > 0
	writer        chan struct{}  // closed when the writer has ended; nil while there is none
	// Signalled when held grows, so that the writer stops waiting for memory; nil without a writer.
	holds chan struct{}
	// queuedBytes limits the bytes of queued responses. held is the memory of the connection's unsent responses, not
	// counting those smaller than countedFrom.
	queuedBytes *semaphore.Weighted
	held        atomic.Int64
	// mutedUntil is the end of the throttle time, during which no requests are read, in nanoseconds since the connection
	// was opened.
	mutedUntil atomic.Int64
}

// pendingReply is a reply on its way to the client.
type pendingReply struct {
	wire.Reply
	api   *apiMetrics
	times times
	// The response's memory, counted in connection.held; bytes minus heavy is also counted in Server.responseMemory.
	bytes  int64
	heavy  int64 // the part of bytes that belongs to catch-up reads, counted in Server.heavyResponseBytes
	queued int64 // the amount acquired from connection.queuedBytes

	produce bool // it replies to a Produce request
}

// times records when a request reached each stage, relative to the opening of its connection.
type times struct {
	waited   time.Duration // how long the request waited for memory before it was read
	received time.Duration // when the request had been read
	started  time.Duration // when the handler was called
	handled  time.Duration // when the handler returned
	ready    time.Duration // when the response was ready
}

func newConnection(ctx context.Context, s *Server, listenerName string, conn net.Conn) *connection {
	c := &connection{server: s, conn: conn}
	ctx, c.cancel = context.WithCancel(ctx)
	c.info = &wire.Conn{
		Listener: listenerName,
		Local:    conn.LocalAddr(),
		Remote:   conn.RemoteAddr(),
		Context:  ctx,
		SendHeld: func() { _ = c.sendUnsent() }, // a failure surfaces at the next read or write
		Suspend:  c.suspend,
		Queued:   func() bool { return c.afterProduce && c.queuedReplies.Load() > 0 },
	}
	c.metrics = s.metrics.listener(listenerName)
	c.frames = frameReader{connection: c, lastRead: time.Now()}
	c.sender.init(conn, s.pool, c.metrics, s.responseMemory.Contended)
	c.tune()
	c.beginSession()
	return c
}

// tune sets the socket options, and ignores failures.
func (c *connection) tune() {
	tcp, ok := c.conn.(*net.TCPConn)
	if !ok {
		return
	}
	// Detect dead clients after about two minutes.
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Minute, Interval: 15 * time.Second, Count: 4})
	if size := c.server.config.SendBuffer; size > 0 {
		_ = tcp.SetWriteBuffer(size)
	}
	if size := c.server.config.ReceiveBuffer; size > 0 {
		_ = tcp.SetReadBuffer(size)
	}
}

// serve handles requests until the connection is closed and cleaned up, and then returns true. It returns false if the
// connection has become idle, so that the caller can park it without goroutines (see resting).
func (c *connection) serve() (closed bool) {
	// Cancellation must also interrupt reads and writes in progress.
	stopWatching := context.AfterFunc(c.info.Context, func() { _ = c.conn.Close() })
	c.frames.resumed = c.clock()
	err := c.readAll()
	if err == errSilent {
		c.shed()
		if stopWatching() {
			return false
		}
	}
	_ = c.sendUnsent() // best effort: the connection is already closing because of err
	c.logEnd(err)
	c.endWriter()
	rejected := c.session != nil && c.session.Rejected()
	if rejected {
		c.awaitClose() // kafka-python drops a response that it reads together with the end of the connection
	}
	c.sender.tls.end()
	if !rejected && c.info.Context.Err() == nil && c.sender.sentAny {
		c.linger()
	}
	stopWatching()
	c.cancel()
	_ = c.conn.Close() // all pending responses were sent or abandoned
	return true
}

func (c *connection) startWriter() {
	// The queue is one shorter than the limit, because the reply that the writer is working on counts too.
	c.queue = make(chan pendingReply, c.server.config.MaxInFlightReplies-1)
	c.queuedBytes = semaphore.NewWeighted(c.server.config.MaxInFlightBytesPerConnection)
	c.writer, c.holds = make(chan struct{}), make(chan struct{}, 1)
	go c.writeReplies()
}

// endWriter waits until all queued responses are sent or abandoned, and stops the writer.
func (c *connection) endWriter() {
	if c.writer != nil {
		close(c.queue)
		<-c.writer
		c.queue, c.queuedBytes, c.writer, c.holds = nil, nil, nil, nil
	}
}

// lingerMax is how long a closing connection waits for the client to close its side. Closing a socket with unread
// requests would reset the connection, and the client could lose responses.
const lingerMax = 500 * time.Millisecond

func (c *connection) linger() {
	half, ok := c.conn.(interface{ CloseWrite() error })
	if ok && half.CloseWrite() == nil {
		c.awaitClose()
	}
}

func (c *connection) awaitClose() {
	if c.conn.SetReadDeadline(time.Now().Add(lingerMax)) == nil {
		_, _ = io.Copy(io.Discard, c.conn) // until the client closes or the time is over
	}
}

// stopReading makes the reader end before its next request.
func (c *connection) stopReading() {
	// A deadline in the past wakes the reader, which then sees that the server is draining.
	_ = c.conn.SetReadDeadline(time.Unix(1, 0))
}

// mute stops reading requests for the client's throttle time. A request that the reader is in the middle of reading is
// still handled, because the client sent it before it learned of the throttling.
func (c *connection) mute(wait time.Duration) {
	c.mutedUntil.Store(max(c.mutedUntil.Load(), int64(c.clock()+wait)))
	_ = c.conn.SetReadDeadline(time.Unix(1, 0)) // wakes the reader, which then checks mutedUntil
}

// awaitUnmuted blocks while the connection is muted.
func (c *connection) awaitUnmuted() error {
	for {
		left := time.Duration(c.mutedUntil.Load()) - c.clock()
		if left <= 0 {
			return nil
		}
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-c.server.draining:
			timer.Stop()
			return errDraining
		case <-c.info.Context.Done():
			timer.Stop()
			return c.info.Context.Err()
		}
	}
}

// unmutedAt returns the end of the current or last throttle time.
func (c *connection) unmutedAt() time.Time {
	return c.sender.opened.Add(time.Duration(c.mutedUntil.Load()))
}

// clock is the time since the connection was opened.
func (c *connection) clock() time.Duration { return time.Since(c.sender.opened) }

var errDraining = errors.New("the server is shutting down")

// longestTurn is how long a reader runs without yielding while requests keep arriving. After 10 ms Go's sysmon would
// preempt it, and then wake thousands of times a second.
const longestTurn = time.Millisecond

// readRequests reads and handles requests in order until an error occurs. It returns errSilent if the connection has
// become idle.
func (c *connection) readRequests() error {
	for turn := time.Now(); ; {
		if c.frames.carried == 0 || c.queuedReplies.Load() > 0 { // no need to yield: the reader will block soon anyway
			turn = c.frames.lastRead
		} else if len(c.unsent) == 0 && c.frames.lastRead.Sub(turn) > longestTurn {
			runtime.Gosched()
			turn = time.Now()
		}
		frame, err := c.frames.next()
		if err != nil {
			return err
		}
		c.metrics.received.Add(float64(len(frame.Bytes()) + lengthPrefixSize))
		if err := c.handle(frame); err != nil {
			return err
		}
		if err := c.serveBare(); err != nil {
			return err
		}
		c.requests++
		if c.requests <= greetings && c.mayRest() {
			return errSilent
		}
	}
}

const lengthPrefixSize = 4

// handle runs one request, and sends or queues its response.
func (c *connection) handle(frame frame) error {
	req := &wire.Request{Conn: c.info, ReceivedAt: c.frames.lastRead}
	if err := wire.ParseHeaderInto(req, frame.Bytes(), c.clientID); err != nil {
		c.frames.release(frame)
		return err
	}
	c.clientID = req.ClientID
	if c.hurry != nil && c.queuedReplies.Load() > 0 {
		c.hurry()
	}
	taken, err := c.awaitRoom(req.Key)
	if err != nil {
		c.frames.release(frame)
		return err
	}
	pending := pendingReply{api: c.server.metrics.byAPI[req.Key], produce: req.Key == wire.KeyProduce}
	pending.times = times{waited: frame.waited, received: req.ReceivedAt.Sub(c.sender.opened), started: c.clock()}
	pending.Reply, err = c.run(req)
	c.hurry, c.afterProduce = pending.Hurry, req.Key == wire.KeyProduce
	if req.FromFollower {
		pending.api = c.server.metrics.followers
	}
	pending.api.received(req, len(frame.Bytes()))
	// Release the frame before sending the response, so that a slow client does not hold its memory.
	req.Body = nil
	c.frames.release(frame)
	if err != nil {
		c.server.responseMemory.Adjust(-taken)
		return err
	}
	pending.times.handled = c.clock()
	pending.times.ready = pending.times.handled
	c.charge(&pending, taken)
	return c.sendOrQueue(pending)
}

// awaitRoom reserves memory for a response, waiting if necessary. Produce responses are small and reserve nothing.
func (c *connection) awaitRoom(key int16) (taken int64, err error) {
	if key == wire.KeyProduce {
		return 0, nil
	}
	if c.server.responseMemory.TryTake(responseReservation) {
		return responseReservation, nil
	}
	if err := c.sendUnsent(); err != nil {
		return 0, err
	}
	if err := c.server.responseMemory.Take(c.info.Context, responseReservation, nil); err != nil {
		return 0, err
	}
	return responseReservation, nil
}

// countedFrom is the smallest in-memory response size that counts against the memory limits. The memory of smaller
// responses is bounded by the number of replies in flight.
const countedFrom = 4 << 10

// charge accounts for the actual memory of a built response, and releases the provisional reservation. The parameter
// taken is the size of that reservation.
func (c *connection) charge(reply *pendingReply, taken int64) {
	if size := reply.Response.BytesInMemory(); size >= countedFrom {
		reply.bytes, reply.heavy = size, reply.Response.HeavyBytesInMemory()
		c.server.heavyResponseBytes.Add(reply.heavy)
		c.held.Add(size)
		retry.Wake(c.holds)
	}
	c.server.responseMemory.Adjust(reply.bytes - reply.heavy - taken)
}

// run calls the handler. A panic closes only this connection.
func (c *connection) run(req *wire.Request) (reply wire.Reply, err error) {
	defer func() {
		if recovered := recover(); recovered != nil {
			err = c.panicked(recovered, "api_key", req.Key, "api_version", req.Version)
		}
	}()
	if c.session != nil && login.Handles(req.Key) {
		return c.session.Handle(req), nil
	}
	return c.server.dispatch(c.info.Context, req), nil
}

// panicError wraps a handler's panic.
type panicError struct{ value any }

func (e *panicError) Error() string { return fmt.Sprintf("a handler panicked: %v", e.value) }

func (c *connection) panicked(value any, attributes ...any) error {
	c.server.metrics.panics.Inc()
	attributes = append(attributes, "panic", fmt.Sprint(value), "remote", c.info.Remote.String(),
		"stack", string(debug.Stack()))
	c.server.logger.Error("request handler panicked; closing the connection", attributes...)
	return &panicError{value}
}

// sendOrQueue sends a reply if it is ready and no earlier one is queued. Otherwise it queues the reply.
func (c *connection) sendOrQueue(reply pendingReply) error {
	switch {
	case reply.None:
		now := c.clock()
		reply.api.recordResponse(&reply, now, now)
		c.settle(reply)
	case reply.Close != nil && reply.Response == nil && reply.Finish == nil: // nothing to send
	case reply.Wait == nil && reply.Finish == nil && c.queuedReplies.Load() == 0:
		c.unsent = append(c.unsent, reply)
		if c.mayWait(&reply) {
			return nil
		}
		if err := c.sendUnsent(); err != nil {
			return err
		}
	default:
		if err := errors.Join(c.sendUnsent(), c.enqueue(reply)); err != nil {
			return err
		}
	}
	if reply.Pause > 0 && reply.Close == nil {
		c.mute(reply.times.handled + reply.Pause - c.clock())
		return c.sendUnsent()
	}
	return reply.Close
}

const (
	// maxUnsent is how many responses the reader sends in one write. The best value is half of a client's in-flight
	// requests (usually five), because the client then sends new ones while the other half is handled.
	maxUnsent = 2
	// maxUnsentWait limits how long a response is held back, counted from the start of its handler.
	maxUnsentWait = time.Millisecond
)

// mayWait reports whether to hold back a ready response so that one system call also sends the next: waking a client
// costs more than handling a small request. The next request must be small and already arriving. The reader sends held
// responses before it waits for the client or for memory.
func (c *connection) mayWait(reply *pendingReply) bool {
	return c.sender.raw != nil && c.frames.nextIsSmall() && len(c.unsent) < maxUnsent &&
		reply.Close == nil && reply.Response != nil && reply.Response.Throttle() == 0 &&
		reply.Response.Size() < countedFrom &&
		reply.times.handled-c.unsent[0].times.started < maxUnsentWait
}

// sendUnsent sends the responses that mayWait has held back.
func (c *connection) sendUnsent() error {
	if len(c.unsent) == 0 {
		return nil
	}
	err := c.send(c.unsent)
	clear(c.unsent)
	c.unsent = c.unsent[:0]
	return err
}

// enqueue hands a reply to the writer. It blocks while too many replies or bytes are queued, which stops the reader
// from accepting further requests.
func (c *connection) enqueue(reply pendingReply) error {
	if c.writer == nil {
		c.startWriter()
	}
	ctx := c.info.Context
	if queued := min(reply.bytes, c.server.config.MaxInFlightBytesPerConnection); queued > 0 {
		if c.queuedBytes.Acquire(ctx, queued) != nil {
			c.settle(reply)
			return ctx.Err()
		}
		reply.queued = queued
	}
	c.queuedReplies.Add(1)
	select {
	case c.queue <- reply:
		return nil
	case <-ctx.Done():
		c.queuedReplies.Add(-1)
		c.settle(reply)
		return ctx.Err()
	}
}

// settle releases the resources of a reply that was sent or abandoned.
func (c *connection) settle(reply pendingReply) {
	reply.Response.Release()
	if reply.Cancel != nil {
		reply.Cancel()
	}
	if reply.bytes > 0 {
		c.held.Add(-reply.bytes)
		c.server.heavyResponseBytes.Add(-reply.heavy)
		c.server.responseMemory.Adjust(reply.heavy - reply.bytes)
	}
	if reply.queued > 0 {
		c.queuedBytes.Release(reply.queued)
	}
}

// logEnd logs why a connection ended, at a level that depends on the reason.
func (c *connection) logEnd(err error) {
	m := c.server.metrics
	attributes := []any{"remote", c.info.Remote.String(), "listener", c.info.Listener, "reason", err}
	var (
		malformed   *wire.MalformedError
		unsupported *wire.UnsupportedVersionError
		size        *frameSizeError
		rejected    *wire.RejectedError
	)
	switch {
	case errors.As(err, &malformed):
		m.malformed.Inc()
		c.server.warn("closed connection", append(attributes, "api_key", malformed.Key, "api_version", malformed.Version)...)
	case errors.As(err, &unsupported):
		m.unsupportedVersion.Inc()
		c.server.warn("closed connection", append(attributes, "client_id", c.clientID)...)
	case errors.As(err, &size), errors.As(err, &rejected):
		m.frameSize.Inc()
		c.server.warn("closed connection", attributes...)
	case errors.Is(err, errFrameTimeout), errors.Is(err, errIdle), errors.Is(err, errSendTimeout), err == errLoginTimeout:
		m.timeout.Inc()
		c.server.logger.Debug("closed connection", attributes...)
	default: // for example a client disconnect, a shutdown, or a panic that is already logged
		c.server.logger.Debug("closed connection", attributes...)
	}
}
