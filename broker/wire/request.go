package wire

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// Request is a client's request, with its header parsed and its body still encoded.
type Request struct {
	Key           int16
	Version       int16
	CorrelationID int32
	ClientID      string // empty when the client sent none
	// Body is what follows the header. It aliases the frame and is valid until the handler has returned.
	Body []byte
	// UnsupportedVersion is set only for an ApiVersions request with a newer version than this broker supports. Its header
	// cannot be trusted past the correlation id, so Body and ClientID are empty. The handler must return a version 0 body
	// with UNSUPPORTED_VERSION and exactly one entry, the supported range of ApiVersions, so that the client retries with
	// a lower version.
	UnsupportedVersion bool
	// FromFollower is set by the Fetch handler for a follower's request, which has separate metrics.
	FromFollower bool
	// ControllerTerm is the Raft term in which this node handles the request as the controller, or 0.
	ControllerTerm uint64
	// Reserved is set if the request keeps its reservation from the node's memory budget even while it waits. Such a fetch
	// waits for records only for a limited time.
	Reserved   bool
	Conn       *Conn
	ReceivedAt time.Time
}

// Conn holds the state of a client connection that handlers may use.
type Conn struct {
	Listener string // name of the listener, as in `listeners`
	Local    net.Addr
	Remote   net.Addr
	// Context is done when the connection closes. All waits on behalf of the connection must use it.
	Context context.Context
	// SendHeld sends the responses that the server holds back for batching. Handlers call it through BeforeWait. It
	// may be nil.
	SendHeld func()
	// Suspend is like SendHeld, for a handler that waits for other requests to finish. It also releases the memory
	// reserved for the handler's response until resume is called. It may be nil. Produce must not use it.
	Suspend func() (resume func())
	// Queued reports whether the previous request was a Produce request and a response is still pending, so that this
	// request's response would have to wait. Nil means false.
	Queued func() bool
	// Rights and Quotas are per-connection caches for authorization and quota lookups.
	Rights, Quotas atomic.Value
	// Rejected is set if this client's records were rejected because the broker is cut off from its cluster.
	Rejected atomic.Bool
	// Librdkafka is set if the client identified itself in ApiVersions as librdkafka or one of its bindings.
	Librdkafka atomic.Bool
	// Misdirected counts the connection's consecutive Produce and Fetch requests whose partitions were all led by other
	// brokers. Any other Produce or Fetch request resets it to nil.
	Misdirected atomic.Pointer[Streak]

	principal   atomic.Pointer[string]
	sessionEnds atomic.Pointer[time.Time]
}

// Streak counts consecutive requests, and records the times of the first and the last.
type Streak struct {
	First, Last time.Time
	Count       int
}

// Anonymous is the principal of a client that has authenticated neither with SASL nor with a certificate.
const Anonymous = "User:ANONYMOUS"

// SetPrincipal sets the authenticated principal, such as "User:alice". Until it is called, the principal is Anonymous.
func (c *Conn) SetPrincipal(principal string) { c.principal.Store(&principal) }

// Principal returns the client's principal, or Anonymous.
func (c *Conn) Principal() string {
	if known := c.principal.Load(); known != nil {
		return *known
	}
	return Anonymous
}

// SetSessionEnds sets when the SASL session expires (KIP-368). The zero time means never.
func (c *Conn) SetSessionEnds(at time.Time) { c.sessionEnds.Store(&at) }

// SessionEnds returns when the SASL session expires. The zero time means never.
func (c *Conn) SessionEnds() time.Time {
	if known := c.sessionEnds.Load(); known != nil {
		return *known
	}
	return time.Time{}
}

// BeforeWait sends the responses that the server is holding back for batching. A handler calls it before it blocks, so
// that they are not delayed.
func (c *Conn) BeforeWait() {
	if c.SendHeld != nil {
		c.SendHeld()
	}
}

// Reply is what a handler returns: a response, or a way to wait for one. Replies are written in request order. In the
// common case only Response is set.
type Reply struct {
	// Response is the response, unless Finish builds it.
	Response *Response
	// Wait is closed when the reply is ready to be sent. Nil means that it is ready now.
	Wait <-chan struct{}
	// Finish builds the response. The connection's writer calls it once Wait is closed. It may block for a moment,
	// and must end when Conn.Context is done.
	Finish func() *Response
	// Cancel releases the reply's resources if the connection ends before Finish is called. Either Finish or Cancel is
	// called, exactly once. Cancel may be nil.
	Cancel func()
	// Hurry asks the handler to respond soon. It is called if the connection's next request arrives while this reply is
	// still queued, because that request's response must wait for this reply. It may run during or after Finish. It may be
	// nil.
	Hurry func()
	// Close, if not nil, closes the connection once all earlier replies, and this one's Response if there is one, are
	// written. The error is the reason.
	Close error
	// None means that the client expects no response (acks=0). Nothing is written; a Response is only used for metrics.
	None bool
	// Pause stops the server from reading further requests on the connection for this long, whether or not the response
	// has been sent by then.
	Pause time.Duration
}
