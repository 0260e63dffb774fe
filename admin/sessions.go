package admin

import (
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/login"
)

// maxLoginBytes limits the body of a login request, which needs no authentication. It allows for the largest bearer
// token.
const maxLoginBytes = call.MaxPublicBodyBytes

// securePrefix is the cookie name prefix that makes browsers require the cookie to be Secure and restricted to one
// host.
const securePrefix = "__Host-"

// cookieName returns the name of the session cookie. It includes the node id, because browsers share cookies between
// the ports of a host.
func (s *Server) cookieName() string { return "firn-" + strconv.Itoa(int(s.options.NodeID)) }

// cookie returns the session cookie to set in the response to r.
func (s *Server) cookie(r *http.Request, secret string, maxAge int) *http.Cookie {
	cookie := &http.Cookie{ //nolint:gosec // Secure is omitted only on loopback
		Name: securePrefix + s.cookieName(), Value: secret, Path: "/", MaxAge: maxAge,
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	}
	if plainLoopback(r) { // Safari drops Secure cookies over plain HTTP, even on loopback
		cookie.Name, cookie.Secure = s.cookieName(), false
	}
	return cookie
}

// plainLoopback reports whether the browser connects to its own machine without TLS. It checks the Origin header to
// detect a proxy that terminates TLS.
func plainLoopback(r *http.Request) bool {
	host := hostOf(r.Host)
	address, _ := netip.ParseAddr(host) // zero if it is a name
	return r.TLS == nil && (address.IsLoopback() || strings.EqualFold(host, "localhost")) &&
		!strings.HasPrefix(r.Header.Get("Origin"), "https:")
}

// secretOf returns the session secret in a request's cookie, or "".
func (s *Server) secretOf(r *http.Request) string {
	cookie, err := r.Cookie(s.cookieName())
	if err != nil || !plainLoopback(r) {
		if cookie, err = r.Cookie(securePrefix + s.cookieName()); err != nil {
			return ""
		}
	}
	return cookie.Value
}

// sessionOf finds the session of a request. An Authorization header takes precedence over the cookie.
func (s *Server) sessionOf(r *http.Request) (session, bool) {
	secret := s.secretOf(r)
	if secret == "" || r.Header.Get("Authorization") != "" {
		return session{}, false
	}
	return s.sessions.Find(secret)
}

// noLogin returns the reason why the caller cannot log in to a session, or "" if it can.
func (s *Server) noLogin(r *http.Request) string {
	switch a := &s.options.Access; {
	case !a.NeedsLogin():
		return "this listener does not require authentication"
	case a.Logins == nil:
		return "this listener does not accept passwords or tokens: use a client certificate if it accepts those, or set " +
			"firn.http.security.listener to a SASL listener"
	case exposed(r) && a.TLS != nil:
		return "logging in from another machine requires TLS: use https://"
	case exposed(r):
		return "logging in from another machine requires TLS: set firn.http.security.listener to a SASL_SSL listener, or " +
			"connect through a tunnel to 127.0.0.1"
	}
	return ""
}

// whoAmI responds with the caller's view.Session. It needs no authentication, and responds with 401 only if the request
// carries invalid credentials. An expired session cookie counts as no credentials.
func (s *Server) whoAmI(w http.ResponseWriter, r *http.Request) {
	current, inSession := s.sessionOf(r)
	_, _, basic := r.BasicAuth()
	by := "none"
	switch a := &s.options.Access; {
	case !a.NeedsLogin():
	case inSession:
		by = "session"
	case a.Logins != nil && basic:
		by = "basic"
	case a.Logins != nil && r.Header.Get("Authorization") != "":
		by = "bearer"
	case a.Logins == nil && hasCertificate(r):
		by = "certificate"
	default:
		s.writeSession(w, r, by, session{})
		return
	}
	who, err := s.identify(r)
	if err != nil {
		s.challenge(w, r, err)
		return
	}
	current.Principal = who.Principal
	s.writeSession(w, r, by, current)
}

func (s *Server) writeSession(w http.ResponseWriter, r *http.Request, by string, current session) {
	a := &s.options.Access
	document := view.Session{
		Principal: current.Principal, By: by, NeedsLogin: current.Principal == "", NoLogin: s.noLogin(r),
		ReadOnly: a.readOnly(), Authorizer: a.Authorizer != nil, Broker: int32(s.options.NodeID),
	}
	if !current.Expires.IsZero() {
		document.ExpiresAt = current.Expires.UnixMilli()
	}
	s.write(w, http.StatusOK, document)
}

func (s *Server) logIn(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	ticket, err := s.ticket(r)
	if err != nil {
		s.fail(w, call.StatusOf(err), err)
		return
	}
	s.sessions.End(s.secretOf(r))
	secret, opened := s.sessions.Open(ticket.Principal, ticket.Expires, ticket.Holds)
	http.SetCookie(w, s.cookie(r, secret, max(int(time.Until(opened.Expires).Seconds()), 1)))
	s.writeSession(w, r, "session", opened)
}

// ticket authenticates the password or token in the body of a login request.
func (s *Server) ticket(r *http.Request) (ticket login.Ticket, err error) {
	if why := s.noLogin(r); why != "" {
		return ticket, call.Reject(http.StatusConflict, "%s", why)
	}
	if err := s.checkConnection(r); err != nil {
		return ticket, call.Reject(http.StatusUnauthorized, "%w", err)
	}
	var asked view.Login
	// Discard the decoding error, which may quote the password.
	if call.Read(r, &asked) != nil || (asked.Token == "") == (asked.Name == "") {
		return ticket, call.Reject(http.StatusBadRequest, `a login is {"name":"…","password":"…"} or {"token":"…"}`)
	}
	if asked.Token != "" {
		ticket, err = s.options.Access.Logins.TokenTicket(r.Context(), r.RemoteAddr, asked.Token)
		err = rejectedLogin(err, rejectedToken)
	} else {
		ticket, err = s.options.Access.Logins.PasswordTicket(r.Context(), r.RemoteAddr, asked.Name, asked.Password)
		err = rejectedLogin(err, rejectedPassword)
	}
	if err != nil {
		return ticket, call.Reject(http.StatusUnauthorized, "%w", err)
	}
	return ticket, nil
}

func (s *Server) logOut(w http.ResponseWriter, r *http.Request) {
	s.sessions.End(s.secretOf(r))
	http.SetCookie(w, s.cookie(r, "", -1))
	s.whoAmI(w, r)
}

var errSessionOver = errors.New("the session has ended: log in again")

// challenge responds with 401. It omits WWW-Authenticate for the console, which has its own login form.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request, err error) {
	if s.options.Access.Logins != nil && r.Header.Get(view.HeaderConsole) == "" && !errors.Is(err, errSessionOver) {
		w.Header().Set("WWW-Authenticate", `Basic realm="firn", charset="UTF-8"`)
	}
	s.reject(w, r, http.StatusUnauthorized, err)
}
