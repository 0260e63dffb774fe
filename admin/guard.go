package admin

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// guard protects the listener from malicious web pages. It detects cross-origin requests by the headers that browsers
// add, and DNS rebinding by the Host header. Other clients need no extra headers.
func (s *Server) guard(next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()
	for _, host := range s.options.Sites {
		for _, scheme := range []string{"http://", "https://"} {
			if err := protection.AddTrustedOrigin(scheme + host); err != nil {
				s.options.Logger.Warn("failed to add a host of firn.http.hosts as a trusted origin", "host", host, "err", err)
			}
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if strings.HasPrefix(r.URL.Path, "/api/") {
			w.Header().Set("Cache-Control", "no-store") // cached responses would remain readable after logout
		}
		if err := protection.Check(r); err != nil {
			site := r.Header.Get("Origin")
			if _, host, found := strings.Cut(site, "://"); found {
				site = host
			}
			s.fail(w, http.StatusForbidden, fmt.Errorf("cross-origin requests cannot make changes; if %q is your site, set "+
				"firn.http.hosts=%s", site, site))
			return
		}
		if host := hostOf(r.Host); !forEverybody(r.URL.Path) && !s.knows(host) {
			s.reject(w, r, http.StatusForbidden, fmt.Errorf("%q is not a known host name of this node: use its IP address, "+
				"or set firn.http.hosts=%s", host, host))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// forEverybody reports whether a path is exempt from the Host check. These paths are read-only, and monitoring and load
// balancers use their own host names.
func forEverybody(path string) bool {
	return path == "/metrics" || path == "/healthz" || path == "/readyz"
}

// knows reports whether a request's Host is accepted. IP addresses always are, because DNS rebinding needs a name.
func (s *Server) knows(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "" || strings.EqualFold(host, "localhost") {
		return true
	}
	return slices.ContainsFunc(s.options.Hosts, func(known string) bool { return strings.EqualFold(hostOf(known), host) })
}

// hostOf returns the host in address, without a port, IPv6 brackets or a trailing dot.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.TrimSuffix(strings.Trim(address, "[]"), ".")
}
