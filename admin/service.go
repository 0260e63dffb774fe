package admin

import (
	"net/http"

	"github.com/firnlog/firn/admin/call"
)

// Service is an API with its own listener, routes and error format, such as the schema registry. Its requests are
// treated like those of a call.CheckedByHandler route: the Server authenticates them, and Serve must authorize them.
type Service interface {
	Serve(w http.ResponseWriter, r *http.Request, caller *call.Caller)
	Fail(w http.ResponseWriter, status int, err error)
}

func (s *Server) serveService(w http.ResponseWriter, r *http.Request) {
	r.Pattern = r.Method + " " + cutText(r.URL.EscapedPath()) // for the audit log
	s.admit(call.Route{Handler: func(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
		s.options.Service.Serve(w, r, c)
		return nil
	}})(w, r)
}
