package admin

import (
	"net/http"

	"github.com/firnlog/firn/admin/call"
)

// Service is an API with a listener, routes and an error format of its own, such as the schema registry. It gets the
// TLS, authentication and browser protection of the HTTP listener, and authorizes its callers itself.
type Service interface {
	Serve(w http.ResponseWriter, r *http.Request, caller *call.Caller)
	Fail(w http.ResponseWriter, status int, err error)
}

func (s *Server) serveService(w http.ResponseWriter, r *http.Request) {
	who, err := s.identify(r)
	if err != nil {
		s.challenge(w, r, err)
		return
	}
	r.Pattern = r.Method + " " + cutText(r.URL.EscapedPath()) // for the audit log
	s.options.Service.Serve(w, r, s.caller(r, who))
}
