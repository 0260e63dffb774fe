package call

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// callTimeout limits a request served by a JSON handler, and the wait in Reserve. It equals the Kafka handlers' default
// timeout for a metadata change.
const callTimeout = 30 * time.Second

// Route is one method and path of the HTTP API.
type Route struct {
	Pattern    string // an http.ServeMux pattern, including the method
	Permission Permission
	Handler    Handler
	// StreamsBody exempts the request body from the listener's memory limit. Set it if the handler processes the body as
	// it arrives, and bounds its own memory use.
	StreamsBody bool
	// Needs describes the permission that the handler itself checks. It is documentation for docs/reference/http-api.md,
	// and is not enforced.
	Needs string
	// Description is the route's Markdown text in docs/reference/http-api.md. [Name] links to a document of package view.
	Description string
}

// Permission selects the check that the listener makes before it calls a route's handler. If the listener requires
// authentication, only Public routes are exempt. A read-only listener allows only GET and HEAD, except on ReadPinned
// and Public routes.
type Permission int

// The permissions. Except on CheckedByHandler and Public routes, the listener audits each modifying request, and
// cancels a request whose credentials expire.
const (
	CheckedByHandler Permission = iota // the handler authorizes and audits
	DescribeCluster                    // Describe on the cluster
	AlterCluster                       // Alter on the cluster
	ReadTopic                          // Read on the {topic} in the path
	ReadPinned                         // Read on the topic of a pin, which the handler must check
	Public                             // no authentication
)

// Handler serves a request. It may return an error only if it has not written to w; the listener then sends the error
// response.
type Handler func(w http.ResponseWriter, r *http.Request, c *Caller) error

// JSON returns a Handler that calls handle with a timeout of 30 seconds and responds with its result as JSON.
func JSON[T any](handle func(r *http.Request, c *Caller) (T, error)) Handler {
	return UntimedJSON(func(r *http.Request, c *Caller) (T, error) {
		ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
		defer cancel()
		return handle(r.WithContext(ctx), c)
	})
}

// UntimedJSON is like JSON but sets no timeout.
func UntimedJSON[T any](handle func(r *http.Request, c *Caller) (T, error)) Handler {
	return func(w http.ResponseWriter, r *http.Request, c *Caller) error {
		document, err := handle(r, c)
		if err != nil {
			return err
		}
		text, err := json.Marshal(document)
		if err == nil {
			err = KeepResponse(r, len(text))
		}
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(text, '\n')) // a write error cannot be reported to the client
		return nil
	}
}

// Confirmed rejects a deletion unless ?confirm= repeats the name.
func Confirmed(r *http.Request, name string) error {
	if query := r.URL.Query(); !query.Has("confirm") || query.Get("confirm") != name {
		return Reject(http.StatusBadRequest, "this cannot be undone: confirm it by repeating the name %q in ?confirm=", name)
	}
	return nil
}

// Done returns the response that describes a completed change.
func Done(format string, args ...any) (view.Done, error) {
	return view.Done{Done: fmt.Sprintf(format, args...)}, nil
}
