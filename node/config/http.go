package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

const httpSecuritySetting = "firn.http.security.listener"

// HTTPAccess says who may use the HTTP listener.
type HTTPAccess struct {
	// Listener is the one whose TLS and logins HTTP takes (firn.http.security.listener, none).
	Listener string
	// Write lets callers without a login make changes beyond loopback, too (firn.http.write, false).
	Write bool
	// MetricsLogin asks for a login at /metrics (firn.http.metrics.auth, false).
	MetricsLogin bool
}

// HTTPOnLoopback reports whether only this machine reaches the HTTP listener.
func (c Config) HTTPOnLoopback() bool {
	host, _, _ := net.SplitHostPort(c.HTTPListener)
	return loopback(host)
}

// HTTPLogins names the listener whose users log in over HTTP; "" is none. Passwords that other machines send need an
// operator's word, so only on loopback the first listener with SASL stands in.
func (c Config) HTTPLogins() string {
	first := slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.SASL })
	if c.HTTPAccess.Listener == "" && c.HTTPOnLoopback() && first >= 0 {
		return c.Listeners[first].Name
	}
	return c.HTTPAccess.Listener
}

// httpLender is the listener that HTTPAccess names, or the zero one. It is an error if that has nothing to lend.
func (c Config) httpLender() (Listener, error) {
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

// http says what is open, and what nobody can use.
func (r *reader) http(cfg *Config) {
	cfg.HTTPAccess.Listener = strings.ToUpper(cfg.HTTPAccess.Listener)
	lender, err := cfg.httpLender()
	if err != nil {
		return // Validate tells
	}
	certificates := "none"
	if lender.TLS {
		certificates, _ = r.settings.OfListener(lender.Name, "", "ssl.client.auth")
	}
	closed := lender.SASL || strings.EqualFold(certificates, "required")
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
