package admin

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/security/keystore"
)

// Logins authenticates callers by password or bearer token; remote is the caller's HOST:PORT. An implementation limits
// the work spent on logins, and delays and audits failed attempts.
type Logins interface {
	PasswordTicket(ctx context.Context, remote, name, password string) (login.Ticket, error)
	TokenTicket(ctx context.Context, remote, token string) (login.Ticket, error)
}

// Access configures the listener's authentication and authorization. The zero value allows every request.
type Access struct {
	// TLS holds the listener's key pair and the CAs for client certificates. Nil means plain HTTP.
	TLS *keystore.Store
	// Logins verifies passwords and bearer tokens. If it is nil, the client certificate identifies the caller.
	Logins Logins
	// Catalog issues and verifies tokens for the Iceberg catalog. It is nil if Logins is nil or the listener has no
	// catalog.
	Catalog CatalogLogins
	// Authorizer enforces ACLs. Setting it makes authentication mandatory, unless Anonymous is set. Nil allows everything.
	Authorizer *acl.Authorizer
	Audit      *audit.Log
	// Memory is the node's memory budget, from which authorized requests reserve memory. Nil means no limit.
	Memory *memory.Budget
	// Closed requires authentication even without an Authorizer. ClosedMetrics requires it for /metrics.
	Closed, ClosedMetrics bool
	// ClosedNow, if not nil, reports whether the cluster's current state requires authentication.
	ClosedNow func() bool
	// OpenMetrics serves all series of /metrics to everyone. Otherwise, if authentication is required, those that name
	// topics, groups or clients need Describe on the cluster.
	OpenMetrics bool
	// Implied is set if the operator has not chosen TLS and Logins for this listener. It then serves plain HTTP as well as
	// TLS, so that probes and scrapes work, but accepts passwords and tokens without TLS only from this machine.
	Implied bool
	// ReadOnly rejects changes, unless the listener requires authentication.
	ReadOnly bool
	// Anonymous treats callers without a certificate as User:ANONYMOUS for ACL checks, as a Kafka listener does.
	Anonymous bool
}

// identity is the authenticated caller of a request.
type identity struct {
	audit.Who
	// holds reports whether the caller's session, password or token is still valid. It is nil if the caller is anonymous
	// or was identified by its certificate.
	holds func() bool
}

// admit returns a handler that authenticates the caller, checks the route's permission and calls the route's handler.
// Public routes skip both checks.
func (s *Server) admit(route call.Route) http.HandlerFunc {
	serve := func(w http.ResponseWriter, r *http.Request, c *call.Caller) {
		if err := route.Handler(w, c.Guard(r, route), c); err != nil {
			s.fail(w, call.StatusOf(err), err)
		}
	}
	if route.Permission == call.Public {
		return func(w http.ResponseWriter, r *http.Request) { serve(w, r, s.caller(r, identity{})) }
	}
	return func(w http.ResponseWriter, r *http.Request) {
		who, err := s.identify(r)
		if err != nil {
			s.challenge(w, r, err)
			return
		}
		c := s.caller(r, who)
		if err := s.permit(r, c, route.Permission); err != nil {
			s.fail(w, http.StatusForbidden, err)
			return
		}
		declared := route.Permission != call.CheckedByHandler
		if declared && changes(r) { // CheckedByHandler routes write their own audit line
			c.Audit("change asked for", "path", cutText(r.URL.RequestURI()))
		}
		// CheckedByHandler routes check for expired credentials themselves, or finish within 30 s.
		if declared && s.options.Access.NeedsLogin() {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			cancelWhenInvalid(ctx, cancel, c)
			r = r.WithContext(ctx)
		}
		serve(w, r, c)
	}
}

// NeedsLogin reports whether callers must authenticate.
func (a *Access) NeedsLogin() bool {
	return a.Closed || a.Authorizer != nil && !a.Anonymous || a.ClosedNow != nil && a.ClosedNow()
}

// readOnly returns why the listener is read-only, or "".
func (a *Access) readOnly() string {
	if !a.ReadOnly || a.NeedsLogin() {
		return ""
	}
	return "this listener is read-only, because it accepts remote connections without authentication: set " +
		"firn.http.security.listener on the node, or firn.http.write=true if everyone who can reach it is trusted"
}

// cutText truncates caller-supplied text, to limit the length of an audit log line.
func cutText(text string) string { return text[:min(len(text), 1024)] }

// identify authenticates the caller. If a login is required, a caller without credentials is rejected instead of being
// treated as User:ANONYMOUS, which is a super user in clusters with plaintext inter-node traffic. See also
// Access.Anonymous.
func (s *Server) identify(r *http.Request) (who identity, err error) {
	a := &s.options.Access
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // zero if it is not an IP address
	who.Who = audit.Who{Principal: access.Anonymous, Address: remote.Addr().Unmap()}
	// An optional certificate (ssl.client.auth=requested) still identifies the caller.
	certified := a.Anonymous && hasCertificate(r)
	if !certified && !a.NeedsLogin() && (!a.ClosedMetrics || r.URL.Path != "/metrics") {
		return who, nil
	}
	name, password, basic := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	current, inSession := s.sessionOf(r)
	switch err = s.checkConnection(r); {
	case err != nil:
	case inSession:
		secret := s.secretOf(r)
		who.Principal, who.holds = current.Principal, func() bool { _, found := s.sessions.Find(secret); return found }
	case a.Logins != nil && scheme == "" && s.secretOf(r) != "":
		return who, errSessionOver
	case a.Logins != nil && basic:
		ticket, err := a.Logins.PasswordTicket(r.Context(), r.RemoteAddr, name, password)
		who.Principal, who.holds = ticket.Principal, ticket.Holds
		return who, rejectedLogin(err, rejectedPassword)
	case a.Logins != nil && strings.EqualFold(scheme, "Bearer"):
		ticket, err := s.bearerTicket(r, strings.TrimSpace(token))
		who.Principal, who.holds = ticket.Principal, ticket.Holds
		return who, err
	case a.Logins != nil:
		err = errors.New("authentication required: send a user name and password, or a bearer token")
	case hasCertificate(r):
		who.Principal, err = a.TLS.Principal(*r.TLS)
	default:
		err = errors.New("authentication required: use a user or client certificate of the listener named by the node's " +
			"firn.http.security.listener")
	}
	if err != nil {
		a.Audit.LoginFailed(who.Who, auditName, "", err.Error())
	}
	return who, err
}

// auditName is this listener's name in the audit log.
const auditName = "HTTP"
const (
	rejectedPassword = "authentication failed: check the name and the password"
	rejectedToken    = "authentication failed: check the token's issuer, audience and expiry"
)

// rejectedLogin replaces a login error with a fixed text, so that a caller cannot tell which users exist.
func rejectedLogin(err error, text string) error {
	if err == nil {
		return nil
	}
	return errors.New(text)
}

// permit returns why an authenticated caller may not use a route, or nil.
func (s *Server) permit(r *http.Request, c *call.Caller, permission call.Permission) error {
	if reason := s.options.Access.readOnly(); reason != "" && changes(r) && permission != call.ReadPinned {
		return errors.New(reason)
	}
	switch permission {
	case call.CheckedByHandler, call.ReadPinned:
		return nil
	case call.ReadTopic:
		return c.Need(access.Read, acl.Topic(r.PathValue("topic")))
	case call.DescribeCluster:
		return c.Need(access.Describe, acl.Cluster())
	}
	return c.Need(access.Alter, acl.Cluster())
}
