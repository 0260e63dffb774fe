package api

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/wire"
)

// promise is the answer of a coordinator.
type promise = coordinator.Promise[kmsg.Response]

// kept is a promise for which no coordinator is asked.
func kept(body kmsg.Response) *promise { return coordinator.Resolved(body) }

// await answers with what a coordinator's promise brings.
func await(req *wire.Request, promised *promise) wire.Reply {
	return awaitAll(req, []*promise{promised}, func(bodies []kmsg.Response) kmsg.Response { return bodies[0] })
}

// awaitAll answers with what becomes of several promises, at least one. They are kept at about the same time, so the
// connection's writer may wait for the others once the first is kept. A client that goes away gets no answer.
func awaitAll(req *wire.Request, promised []*promise, merge func(bodies []kmsg.Response) kmsg.Response) wire.Reply {
	key := req.Key
	reply := later(req, func(ctx context.Context) kmsg.Response {
		bodies := make([]kmsg.Response, len(promised))
		for i, one := range promised {
			select {
			case <-one.Done():
				bodies[i] = one.Value()
			case <-ctx.Done():
				return kmsg.ResponseForKey(key) // nobody reads it
			}
		}
		return merge(bodies)
	})
	reply.Wait = promised[0].Done()
	return reply
}

// awaitDescribed is awaitAll for responses that may be much larger than their requests. If possible it encodes them at
// once, so that the server counts their memory while they are queued. merge must not block.
func awaitDescribed(req *wire.Request, promised []*promise, merge func([]kmsg.Response) kmsg.Response) wire.Reply {
	bodies := make([]kmsg.Response, len(promised))
	for i, one := range promised {
		select {
		case <-one.Done():
			bodies[i] = one.Value()
		default:
			return awaitAll(req, promised, merge)
		}
	}
	return now(req, merge(bodies))
}

// clientOf says from where a request came, as groups tell of their members: the host in Kafka's way, after a slash.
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
