package api

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/wire"
)

// promise is a coordinator's future response.
type promise = coordinator.Promise[kmsg.Response]

// kept returns a promise that is already resolved.
func kept(body kmsg.Response) *promise { return coordinator.Resolved(body) }

// await returns a reply that waits for a coordinator's response.
func await(req *wire.Request, promised *promise) wire.Reply {
	return awaitAll(req, []*promise{promised}, func(bodies []kmsg.Response) kmsg.Response { return bodies[0] })
}

// awaitAll returns a reply that waits for several promises and merges their results. The reply counts as ready
// once promised[0] resolves; the connection's writer then waits for the rest, which resolve at about the same time. A
// connection that either side closes meanwhile gets no response.
func awaitAll[T any](req *wire.Request, promised []*coordinator.Promise[T], merge func([]T) kmsg.Response) wire.Reply {
	reply := later(req, func(ctx context.Context) kmsg.Response {
		bodies := make([]T, len(promised))
		for i, one := range promised {
			select {
			case <-one.Done():
				bodies[i] = one.Value()
			case <-ctx.Done():
				return nil // the socket may still be open, and an empty response would look like a success
			}
		}
		return merge(bodies)
	})
	if len(promised) > 0 {
		reply.Wait = promised[0].Done()
	}
	return reply
}

// describeWait limits how long awaitDescribed blocks the connection's reader if commits stall. A blocked reader cannot
// notice that the client has disconnected.
const describeWait = 5 * time.Second

// awaitDescribed is like awaitAll, for responses that may be much larger than their requests. It blocks the
// connection's reader until the response is encoded, because the server accounts for a queued response's memory only
// after that. After describeWait, it falls back to awaitAll.
func awaitDescribed(req *wire.Request, promised []*promise, merge func([]kmsg.Response) kmsg.Response) wire.Reply {
	var stalled <-chan time.Time
	if slices.ContainsFunc(promised, unresolved) {
		stalled = time.After(describeWait)
		defer suspend(req.Conn)()
	}
	bodies := make([]kmsg.Response, len(promised))
	for i, one := range promised {
		select {
		case <-one.Done():
			bodies[i] = one.Value()
		case <-stalled:
			return awaitAll(req, promised, merge)
		case <-req.Conn.Context.Done():
			return awaitAll(req, promised, merge)
		}
	}
	return now(req, merge(bodies))
}

func unresolved(p *promise) bool {
	select {
	case <-p.Done():
		return false
	default:
		return true
	}
}

// suspend prepares a handler to block. It sends the responses that the connection is holding back, and releases the
// memory reserved for the handler's response until resume is called.
func suspend(conn *wire.Conn) (resume func()) {
	if conn.Suspend == nil {
		return func() {}
	}
	return conn.Suspend()
}

// clientOf describes a request's sender as a group member. As in Kafka, the host starts with a slash.
func (h *Handlers) clientOf(req *wire.Request) machine.Client {
	host := req.Conn.Remote.String()
	if alone, _, err := net.SplitHostPort(host); err == nil {
		host = alone
	}
	client := machine.Client{ID: req.ClientID, Host: "/" + host, Principal: req.Conn.Principal()}
	if c := h.caller(req); !c.unchecked() {
		client.Sight = c
	}
	return client
}
