package api

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// reservation is the working memory reserved for one request. A request that has to wait can release it with park, so
// as not to delay other requests, and is then accounted for in the ledger of waiting requests instead.
type reservation struct {
	release func() // releases the reserved working memory
	waiting *memory.Ledger
	user    string
	kept    int64 // bytes that the request retains while it waits

	mu      sync.Mutex // guards the fields below
	account memory.Account
	resumed bool
}

// park releases the reserved memory, and counts the request in the waiting ledger unless it has resumed.
func (r *reservation) park() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.resumed {
		r.waiting.Set(&r.account, r.user, r.kept)
	}
	r.release()
}

// resume marks the request as running again, so that a subsequent park does not add it to the waiting ledger.
func (r *reservation) resume() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resumed = true
}

func (r *reservation) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resumed = true
	r.waiting.Set(&r.account, "", 0)
	r.release()
}

// withReservation reserves cost bytes of memory and calls handle, or rejects the request if the memory is not
// available. The reservation ends at the latest when the response is encoded; from then on the server accounts for the
// response.
func (h *Handlers) withReservation(ctx context.Context, req *wire.Request, cost int64, handle route) wire.Reply {
	// A waiting request retains about half of its cost. The rest is for temporary allocations and the response.
	held := &reservation{waiting: h.options.Memory.Waiting, user: req.Conn.Principal(), kept: cost / 2}
	var err error
	if held.release, err = h.reserve(req, cost); err != nil {
		return rejectWhole(req, noMemory(req.Key))
	}
	waits := false
	defer func() { // deferred so that it also runs after a panic
		if !waits {
			held.close()
		}
	}()
	if held.waiting.Exceeded(held.user) {
		return rejectWhole(req, noMemory(req.Key))
	}
	polls := (req.Key == wire.KeyFetch || req.Key == wire.KeyShareFetch) &&
		held.waiting.Admit(held.user, held.kept, false) == nil
	req.Reserved = !polls
	if polls {
		held.waiting.Set(&held.account, held.user, held.kept)
	}
	reply := handle(ctx, req)
	finish, cancel := reply.Finish, reply.Cancel
	if waits = finish != nil && !priceOf(req.Key).parks; !waits {
		return reply
	}
	if polls {
		held.park()
	}
	// Release the reservation after a while: the response may be queued behind a fetch with an arbitrarily long wait.
	expiry := time.AfterFunc(reserveTimeout/2, held.park)
	reply.Finish = func() *wire.Response {
		defer held.close()
		defer expiry.Stop()
		held.resume()
		return finish()
	}
	reply.Cancel = func() {
		defer held.close()
		expiry.Stop()
		if cancel != nil {
			cancel()
		}
	}
	return reply
}

// noMemory returns the error for a request that cannot get memory, with a code that clients of the API retry. The code
// depends on the API, because group members treat REQUEST_TIMED_OUT as fatal.
func noMemory(key int16) error {
	code := kafka.RequestTimedOut
	switch key {
	case wire.KeyJoinGroup, wire.KeySyncGroup, wire.KeyLeaveGroup, wire.KeyOffsetDelete,
		wire.KeyConsumerGroupHeartbeat, wire.KeyShareGroupHeartbeat, wire.KeyStreamsGroupHeartbeat:
		code = kafka.CoordinatorNotAvailable
	case wire.KeyOffsetFetch:
		code = kafka.CoordinatorLoadInProgress
	}
	return fmt.Errorf("the broker has no memory for another large request; retry later: %w", code)
}
