package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/call"
)

// caller returns the call.Caller for an authenticated request.
func (s *Server) caller(r *http.Request, who identity) *call.Caller {
	a := &s.options.Access
	holds := func() bool {
		return (who.holds == nil || who.holds()) && (!a.NeedsLogin() || s.checkCertificate(r) == nil)
	}
	return call.NewCaller(who.Who, call.Rules{
		NodeID: s.options.NodeID, Authorizer: a.Authorizer, Audit: a.Audit, Kafka: s.options.Kafka, ReadOnly: a.readOnly(),
		Memory: a.Memory,
	}, r.Pattern, holds)
}

// validityInterval is how often the caller's credentials are rechecked while a request is running.
const validityInterval = time.Second

// cancelWhenInvalid checks the credentials of a caller until ctx ends, and cancels the call once they are invalid.
func cancelWhenInvalid(ctx context.Context, cancel context.CancelFunc, c *call.Caller) {
	time.AfterFunc(validityInterval, func() {
		if ctx.Err() != nil || c.Valid() != nil {
			cancel()
			return
		}
		cancelWhenInvalid(ctx, cancel, c)
	})
}

func changes(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }
