package admin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/call"
)

// careless reads a body without checking any permission.
type careless struct{ read int }

func (c *careless) Serve(_ http.ResponseWriter, r *http.Request, _ *call.Caller) {
	body, _ := io.ReadAll(r.Body)
	c.read = len(body)
}

func (*careless) Fail(http.ResponseWriter, int, error) {}

func TestAHandlerCannotReadALargeBodyWithoutAuthorizing(t *testing.T) {
	for _, ownListener := range []bool{false, true} {
		s, _ := serverWith(withRights())
		handler := new(careless)
		s.options.Routes = []call.Route{plain("POST /new", call.CheckedByHandler, func(w http.ResponseWriter, r *http.Request) {
			handler.Serve(w, r, nil)
		}, "")}
		if ownListener {
			s.options.Service = handler
		}
		request := httptest.NewRequest(http.MethodPost, "/new", strings.NewReader(strings.Repeat(" ", 1<<20)))
		request.Header.Set("Authorization", "bearer nobody")
		s.routes().ServeHTTP(httptest.NewRecorder(), request)
		if handler.read == 0 || handler.read > 16<<10 {
			t.Errorf("own listener %t: the handler read %d bytes", ownListener, handler.read)
		}
	}
}
