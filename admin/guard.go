package admin

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// guard keeps pages that a browser on this machine shows from using the listener. What a page of another site sends is
// known by the headers that browsers add; a site whose name was made to point here by the name in Host. Clients that
// are no browsers are not asked for anything.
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
			w.Header().Set("Cache-Control", "no-store") // what a caller may see does not outlast its login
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

// forEverybody tells which paths answer under any name: monitoring and load balancers have theirs, and nothing there
// changes anything.
func forEverybody(path string) bool {
	return path == "/metrics" || path == "/healthz" || path == "/readyz"
}

// knows reports whether a host of a request is this node: no name can be made to point here that is an address itself.
func (s *Server) knows(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "" || strings.EqualFold(host, "localhost") {
		return true
	}
	return slices.ContainsFunc(s.options.Hosts, func(known string) bool { return strings.EqualFold(hostOf(known), host) })
}

// hostOf is a host without its port, without the brackets of an address and without the dot that ends a full name.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.TrimSuffix(strings.Trim(address, "[]"), ".")
}
