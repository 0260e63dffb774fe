package admin

import (
	"net/http"

	"github.com/firnlog/firn/admin/call"
)

// Service is an API with a listener, routes and an error format of its own, such as the schema registry. It gets the
// same guards as a route of the HTTP listener that is call.CheckedByHandler.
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
