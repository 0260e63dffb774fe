package api

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/security/access"
)

const (
	// unmeasuredBytes is the body size up to which a request is served without estimating its memory.
	unmeasuredBytes = 256
	// reserveTimeout limits a request's wait for memory. It is the clients' default request.timeout.ms, after which
	// nobody waits for the response.
	reserveTimeout = 30 * time.Second
	// reservedWait caps how long a fetch waits for records while it holds memory from the node's budget. It is the
	// clients' default fetch.max.wait.ms.
	reservedWait = 500 * time.Millisecond
)

// admit passes a request to its handler. Before a large request is decoded, admit authorizes it as far as possible,
// checks its estimated memory against the per-request limit, and reserves that memory. Produce is exempt: it is parsed
// in place, and the server already accounts for its frame.
func (h *Handlers) admit(ctx context.Context, req *wire.Request, budget *memory.Budget) wire.Reply {
	if req.Key == wire.KeyProduce || len(req.Body) <= unmeasuredBytes {
		return h.serve(ctx, req)
	}
	size, err := wire.Measure(req)
	if err != nil {
		return malformed(err)
	}
	cost, limit, handle := Cost(req, size), h.options.Memory.MaxRequest(), h.serve
	if cost <= memory.Free {
		return h.serve(ctx, req)
	}
	if err = h.authorizeEarly(req, size); err == nil && (cost > limit || size.Dense) {
		err = fmt.Errorf("the request is too large to serve (%d entries, about %d MiB of memory): split it: %w",
			size.Outer+size.Inner, cost>>20, kafka.InvalidRequest)
	}
	if err != nil {
		reply := rejectWhole(req, err)
		cost = rejectionPrice().of(size, len(req.Body))
		if reply.Close == nil || cost > limit || size.Dense || entryRejections(kmsg.RequestForKey(req.Key), err) == nil {
			return reply
		}
		handle = rejectEntries(err)
	}
	// Brokers skip the reservation, so that replication never waits behind client requests.
	if budget == nil || h.fromBroker(req) {
		return handle(ctx, req)
	}
	return h.withReservation(ctx, req, cost, handle)
}

// authorizeEarly checks the permissions that need no decoding of the request: the API's cluster permission, or Read on
// the group of a member's request. Handlers check all other permissions.
func (h *Handlers) authorizeEarly(req *wire.Request, size wire.Size) error {
	if needed := h.rights[req.Key]; !needed.open {
		return needed.check(h.caller(req))
	}
	if priceOf(req.Key).member {
		return h.caller(req).need(access.Read, acl.Group(string(size.First)))
	}
	return nil
}

func (h *Handlers) fromBroker(req *wire.Request) bool {
	return namesBroker(req.ClientID) && h.caller(req).may(access.ClusterAction, acl.Cluster())
}

// reserve waits for cost bytes from the node's memory budget. It does not wait if other requests are waiting and their
// frames, with this one, exceed half the budget's size. Otherwise waiting requests could fill the server's request
// memory and block producers.
func (h *Handlers) reserve(req *wire.Request, cost int64) (release func(), err error) {
	frame, timeout := int64(len(req.Body)), reserveTimeout
	defer h.waitingBytes.Add(-frame)
	if waiting := h.waitingBytes.Add(frame); waiting > frame && waiting > h.options.Memory.Size()/2 {
		timeout = 0
	}
	defer suspend(req.Conn)()
	ctx, cancel := context.WithTimeout(req.Conn.Context, timeout)
	defer cancel()
	return h.options.Memory.Reserve(ctx, req.Conn.Principal(), cost)
}

// pollWait returns how long a fetch may wait for records.
func pollWait(req *wire.Request, maxWaitMs int32) time.Duration {
	wait := time.Duration(maxWaitMs) * time.Millisecond
	if req.Reserved {
		wait = min(wait, reservedWait)
	}
	return withinLogin(req.Conn, wait)
}

// rejectWhole rejects a request without decoding it. If this version of the response has no top-level error code, it
// closes the connection instead, because an empty response would look like a success.
func rejectWhole(req *wire.Request, err error) wire.Reply {
	request := kmsg.RequestForKey(req.Key)
	request.SetVersion(req.Version)
	if failure := wholeRejection(request, err); failure != nil &&
		!bytes.Equal(failure.AppendTo(nil), request.ResponseKind().AppendTo(nil)) {
		return now(req, failure)
	}
	return wire.Reply{Close: &wire.RejectedError{Key: req.Key, Err: err}}
}

// rejectEntries returns a handler that decodes a request and fails each of its entries, such as topics or partitions,
// with reason.
func rejectEntries(reason error) route {
	return func(_ context.Context, req *wire.Request) wire.Reply {
		request, err := decode(req, kmsg.RequestForKey(req.Key))
		if err != nil {
			return malformed(err)
		}
		return rejected(req, request, reason)
	}
}
