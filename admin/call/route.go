package call

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// patience ends a call that answers with one document. The controller has as long for a change.
const patience = 30 * time.Second

// Route is a call that needs a login wherever the listener asks for one. All but GET are refused where the listener
// only reads. Rights are up to the handler.
type Route struct {
	Pattern string // of http.ServeMux, with the method
	Handler Handler
}

// Handler serves a call. It returns an error only while it has written nothing.
type Handler func(w http.ResponseWriter, r *http.Request, c *Caller) error

// JSON makes a Handler that answers with one document.
func JSON[T any](answer func(r *http.Request, c *Caller) (T, error)) Handler {
	return func(w http.ResponseWriter, r *http.Request, c *Caller) error {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		document, err := answer(r.WithContext(ctx), c)
		if err != nil {
			return err
		}
		text, err := json.Marshal(document)
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(text, '\n')) // a client that went away needs no answer
		return nil
	}
}

// Confirmed refuses a deletion unless the request repeats the name.
func Confirmed(r *http.Request, name string) error {
	if query := r.URL.Query(); !query.Has("confirm") || query.Get("confirm") != name {
		return Refuse(http.StatusBadRequest, "this cannot be undone: repeat the name %q as ?confirm=", name)
	}
	return nil
}

// Done says what a change has done.
func Done(format string, args ...any) (view.Done, error) {
	return view.Done{Done: fmt.Sprintf(format, args...)}, nil
}
