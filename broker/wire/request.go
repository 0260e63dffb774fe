package wire

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// Request is one request of a client: its header, parsed, and its body, not yet looked at.
type Request struct {
	Key           int16
	Version       int16
	CorrelationID int32
	ClientID      string // empty when the client sent none
	// Body is what follows the header. It aliases the frame and is valid until the handler has returned.
	Body []byte
	// UnsupportedVersion is set for an ApiVersions request of a version above ours and for nothing else. Its header
	// cannot be trusted past the correlation id, so Body and ClientID are empty. The handler must answer a body of
	// version 0 with UNSUPPORTED_VERSION and exactly one entry, the range of ApiVersions, so that the client asks again.
	UnsupportedVersion bool
	// FromFollower is set by the handler of a Fetch that another replica has sent, which is measured apart.
	FromFollower bool
	// ControllerTerm is the term in which this node handles the request as the controller, or 0.
	ControllerTerm uint64
	// Reserved says that the request holds memory of the node's budget until its response is encoded.
	Reserved   bool
	Conn       *Conn
	ReceivedAt time.Time
}

// Conn is what handlers may know about the connection a request came on.
type Conn struct {
	ID       uint64
	Listener string // name of the listener, as in `listeners`
	Local    net.Addr
	Remote   net.Addr
	// Context is done when the connection closes. Whatever waits for the sake of this connection ends with it.
	Context context.Context
	// Draining is closed when the server begins to stop: a long poll answers at once with what it has.
	Draining <-chan struct{}
	// SendHeld sends the answers that the server holds back until the next one is ready. A handler that waits calls
	// BeforeWait. Nil: nothing is held back.
	SendHeld func()
	// Suspend is SendHeld for a handler that waits for other requests to finish: it also lends them the memory that the
	// server has set aside for its response. It may be nil, and is not for Produce.
	Suspend func() (resume func())
	// Queued reports whether a response would have to wait for that of a Produce request just before it. Nil
	// means never.
	Queued func() bool
	// Rights and Quotas are where the authorizer and the quotas remember what they have looked up for this connection.
	Rights, Quotas atomic.Value
	// Rejected says that records of this client were rejected because the broker is cut off from its cluster.
	Rejected atomic.Bool
	// Librdkafka says that the client has named that library as its software.
	Librdkafka atomic.Bool
	// Misdirected are the latest requests, if all their partitions are led by other brokers; else nil.
	Misdirected atomic.Pointer[Streak]

	principal   atomic.Pointer[string]
	sessionEnds atomic.Pointer[time.Time]
}

// Streak is a number of consecutive requests, with the times of the first and the last.
type Streak struct {
	First, Last time.Time
	Count       int
}

// Anonymous is the principal of a client that has shown neither a login nor a certificate.
const Anonymous = "User:ANONYMOUS"

// SetPrincipal says who the client is, such as "User:alice". Before that only ApiVersions may have been handled.
func (c *Conn) SetPrincipal(principal string) { c.principal.Store(&principal) }

// Principal is who the client is.
func (c *Conn) Principal() string {
	if known := c.principal.Load(); known != nil {
		return *known
	}
	return Anonymous
}

// SetSessionEnds says until when the client's login holds (KIP-368); the zero time means for ever.
func (c *Conn) SetSessionEnds(at time.Time) { c.sessionEnds.Store(&at) }

// SessionEnds is until when the client's login holds; the zero time means for ever.
func (c *Conn) SessionEnds() time.Time {
	if known := c.sessionEnds.Load(); known != nil {
		return *known
	}
	return time.Time{}
}

// BeforeWait is called by a handler that is going to wait, so that no earlier answer does.
func (c *Conn) BeforeWait() {
	if c.SendHeld != nil {
		c.SendHeld()
	}
}

// Reply is what a handler returns: an answer, or something to wait for that leads to an answer. Replies are written in
// the order of their requests. The zero value with a Response is the common case.
type Reply struct {
	// Response is the answer, unless Finish makes it.
	Response *Response
	// Wait delays the answer until it is closed; nil means the answer is ready.
	Wait <-chan struct{}
	// Finish makes the answer. The connection's writer calls it once Wait is closed. It may block for a moment, and must
	// end when Conn.Context is done.
	Finish func() *Response
	// Cancel is called instead of Finish when the connection ends before the answer could be made: it gives back what
	// was reserved. Of Finish and Cancel exactly one is called, once. May be nil.
	Cancel func()
	// Hurry is called when the next request of the connection has come, whose answer has to wait for this one. That may
	// be during or after Finish. May be nil.
	Hurry func()
	// Close, if not nil, closes the connection once all earlier replies, and this one's Response if there is one, are
	// written. It says why.
	Close error
	// None means that the client expects no answer (acks=0): nothing is written, and a Response is only counted.
	None bool
	// Pause keeps the next request from being read for so long, whether this one has been answered by then or not.
	Pause time.Duration
}
