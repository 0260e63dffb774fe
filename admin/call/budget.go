package call

import (
	"context"
	"io"
	"net/http"

	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/security/access"
)

// maxResponseCost caps the memory charged for a response, so that even a response larger than the memory limits can be
// sent.
const maxResponseCost = 32 << 20

type callerKey struct{}

// Guard wraps a request before the listener passes it to a handler, so that the handler cannot skip memory accounting
// or authorization. The body is charged to the listener's memory limit as it arrives, and only its first bytes can be
// read until the caller has passed a permission check.
func (c *Caller) Guard(r *http.Request, route Route) *http.Request {
	if r.Body == nil || r.Body == http.NoBody {
		return r
	}
	ctx := r.Context()
	if route.Permission != Public { // unauthenticated callers do not use the node's memory budget
		ctx = context.WithValue(ctx, callerKey{}, c)
	}
	r = r.WithContext(ctx)
	r.Body = &guardedBody{ReadCloser: r.Body, request: r, caller: c, route: route}
	return r
}

type guardedBody struct {
	io.ReadCloser
	request *http.Request
	caller  *Caller
	route   Route
	read    int
}

// Read implements io.Reader.
func (b *guardedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += n
	authorized := b.caller.rules.Authorizer == nil || b.caller.authorized.Load()
	switch public := b.route.Permission == Public; {
	case public && b.read > MaxPublicBodyBytes, !public && b.read > smallBodyBytes && !authorized:
		return 0, Reject(http.StatusForbidden, "a request of this size needs a permission")
	case b.route.StreamsBody:
		return n, err
	}
	if rejected := charge(b.request.Context(), n*byteCost); rejected != nil {
		return 0, rejected
	}
	return n, err
}

// User returns the key of the caller's share of the node's memory budget: its principal, or its IP address if it is
// anonymous.
func (c *Caller) User() string {
	switch {
	case c == nil:
		return ""
	case c.Who.Principal == access.Anonymous:
		return c.Who.Address.String()
	}
	return c.Who.Principal
}

// Reserve waits for memory from the node's budget, and fails with Busy if ctx ends or callTimeout passes first. Release
// the memory before reserving again, sending a Kafka request or writing the response. A nil Caller never waits.
func (c *Caller) Reserve(ctx context.Context, bytes int64) (release func(), err error) {
	if c == nil || bytes <= memory.Free {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if release, err = c.rules.Memory.Reserve(ctx, c.User(), bytes); err != nil {
		return nil, Busy()
	}
	return release, nil
}

// Keep charges bytes against the listener's memory limit until the request ends. Use it instead of Reserve for memory
// that a slow client can keep in use, because other requests would have to wait for such a reservation.
func (*Caller) Keep(ctx context.Context, bytes int64) error { return charge(ctx, int(bytes)) }

// KeepResponse charges the memory of a response, like Keep. It fails only for GET requests, because other requests may
// already have made their change.
func KeepResponse(r *http.Request, bytes int) error {
	if err := charge(r.Context(), min(bytes, maxResponseCost)); r.Method == http.MethodGet {
		return err
	}
	return nil
}

// Busy returns the 503 error for a request that is rejected for lack of memory.
func Busy() error {
	return Reject(http.StatusServiceUnavailable, "too many large requests are in progress: retry later")
}
