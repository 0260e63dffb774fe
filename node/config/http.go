package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

const httpSecuritySetting = "firn.http.security.listener"

// HTTPAccess configures access control for the HTTP listener.
type HTTPAccess struct {
	// Listener names the Kafka listener whose TLS and SASL settings HTTP uses (firn.http.security.listener, none).
	Listener string
	// Write allows unauthenticated changes even if the listener is not on loopback (firn.http.write, false).
	Write bool
	// MetricsLogin requires authentication for /metrics (firn.http.metrics.auth, false).
	MetricsLogin bool
	// OpenMetrics shows the names of topics, groups and users to every caller of /metrics, even if the API requires
	// authentication. It is true if firn.http.metrics.auth is explicitly false.
	OpenMetrics bool
}

// HTTPOnLoopback reports whether the HTTP listener is bound to a loopback address.
func (c Config) HTTPOnLoopback() bool {
	host, _, _ := net.SplitHostPort(c.HTTPListener)
	return loopback(host)
}

// doors returns the Kafka listeners of a broker, or the listener of a dedicated controller.
func (c Config) doors() []Listener {
	if own, needed := c.ControllerListener(); len(c.Listeners) == 0 && needed {
		return []Listener{*own}
	}
	return c.Listeners
}

// Secured reports whether the node has an authorizer, or a listener that requires authentication.
func (c Config) Secured() bool {
	return c.Authorization.Enabled || slices.ContainsFunc(c.doors(), c.Settings.authenticates)
}

// AlwaysAuthenticates reports whether every Kafka listener requires SASL or a client certificate. HTTP then requires
// authentication too.
func (c Config) AlwaysAuthenticates() bool {
	doors := c.doors()
	return len(doors) > 0 && !slices.ContainsFunc(doors, func(l Listener) bool { return !c.Settings.authenticates(l) })
}

// AnonymousTLSListeners returns the names of the Kafka listeners that use TLS, but require no authentication.
func (c Config) AnonymousTLSListeners() (names []string) {
	for _, l := range c.Listeners {
		if l.TLS && !c.Settings.authenticates(l) {
			names = append(names, l.Name)
		}
	}
	return names
}

// HTTPLogins returns the name of the Kafka listener whose users can log in over HTTP, or "". Without
// firn.http.security.listener there is a default only on loopback, or if every listener authenticates: the first SASL
// listener, or else the first with client certificates. Beyond loopback, listeners with TLS come first.
func (c Config) HTTPLogins() string {
	local := c.HTTPOnLoopback()
	if c.HTTPAccess.Listener != "" || !local && !c.AlwaysAuthenticates() {
		return c.HTTPAccess.Listener
	}
	for _, fits := range []func(Listener) bool{
		func(l Listener) bool { return l.SASL && (local || l.TLS) },
		func(l Listener) bool { return l.TLS && c.AlwaysAuthenticates() },
		func(l Listener) bool { return l.SASL },
	} {
		if i := slices.IndexFunc(c.doors(), fits); i >= 0 {
			return c.doors()[i].Name
		}
	}
	return ""
}

// HTTPKeys returns the name of the Kafka listener whose TLS settings, if it has any, HTTP uses. Without
// firn.http.security.listener, TLS is offered in addition to plain HTTP.
func (c Config) HTTPKeys() string {
	if c.AlwaysAuthenticates() {
		return c.HTTPLogins()
	}
	return c.HTTPAccess.Listener
}

// httpSecurityListener returns the listener named by firn.http.security.listener, or the zero Listener if that is
// unset. It fails if the node has no such listener with TLS or SASL.
func (c Config) httpSecurityListener() (Listener, error) {
	if c.HTTPAccess.Listener == "" {
		return Listener{}, nil
	}
	opened := slices.Clone(c.Listeners)
	if listener, needed := c.ControllerListener(); needed {
		opened = append(opened, *listener)
	}
	for _, l := range opened {
		if l.Name == c.HTTPAccess.Listener && (l.TLS || l.SASL) {
			return l, nil
		}
	}
	return Listener{}, fmt.Errorf("%s: this node has no listener %s with TLS or SASL: specify one of its listeners",
		httpSecuritySetting, c.HTTPAccess.Listener)
}

// http checks the security settings of the HTTP listener. It warns if the listener is unprotected, and records an error
// if /metrics requires a login that nobody could provide.
func (r *reader) http(cfg *Config) {
	cfg.HTTPAccess.Listener = strings.ToUpper(cfg.HTTPAccess.Listener)
	_, explicit := r.lookup("firn.http.metrics.auth")
	cfg.HTTPAccess.OpenMetrics = explicit && !cfg.HTTPAccess.MetricsLogin
	lender, err := cfg.httpSecurityListener()
	if err != nil {
		return // Validate reports the error
	}
	certificates := "none"
	if lender.TLS {
		certificates, _ = r.settings.OfListener(lender.Name, "", "ssl.client.auth")
	}
	closed := cfg.AlwaysAuthenticates() || lender.SASL || strings.EqualFold(certificates, "required")
	noLogin := cfg.HTTPLogins() == "" || lender.TLS && !lender.SASL && strings.EqualFold(certificates, "none")
	const remedy = "specify a listener with SASL or client certificates in " + httpSecuritySetting
	switch {
	case noLogin && cfg.HTTPAccess.MetricsLogin:
		r.failAt("firn.http.metrics.auth", errors.New("nobody could authenticate: "+remedy))
	case noLogin && cfg.Authorization.Enabled:
		r.settings.note("the HTTP listener serves only health and metrics, because ACLs require authentication: %s", remedy)
	case cfg.HTTPOnLoopback():
	case lender.SASL && !lender.TLS:
		r.settings.warn("the HTTP listener %s accepts passwords and tokens without TLS", cfg.HTTPListener)
	case !closed && !cfg.Authorization.Enabled:
		r.settings.warn("the HTTP listener %s is reachable from other machines without authentication "+
			"(firn.http.write=%t): %s", cfg.HTTPListener, cfg.HTTPAccess.Write, remedy)
	}
}
