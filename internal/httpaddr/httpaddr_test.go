package httpaddr

import (
	"net/netip"
	"strings"
	"testing"
)

func TestAClientIsToldAnAddressThatItCanReach(t *testing.T) {
	const here, afar = "10.0.0.1", "10.0.0.9"
	for name, c := range map[string]struct {
		listener Listener
		from     string
		want     Place
	}{
		"all addresses":           {Listener{Host: "0.0.0.0"}, afar, Place{Address: "b1:9644"}},
		"all of IPv6, with TLS":   {Listener{Host: "::", TLS: true}, afar, Place{Address: "b1:9644", TLS: true}},
		"no host":                 {Listener{}, afar, Place{Address: "b1:9644"}},
		"a name":                  {Listener{Host: "admin", TLS: true}, afar, Place{Address: "admin:9644", TLS: true}},
		"an address with TLS":     {Listener{Host: "fd00::1", TLS: true}, afar, Place{Address: "[fd00::1]:9644", TLS: true, ServerName: "b1"}},
		"loopback over loopback":  {Listener{Host: "127.0.0.1"}, "::1", Place{Address: "127.0.0.1:9644"}},
		"loopback by own address": {Listener{Host: "localhost", TLS: true}, here, Place{Address: "localhost:9644", TLS: true, ServerName: "b1"}},
		"loopback from afar":      {Listener{Host: "127.0.0.1"}, afar, Place{Problem: "its HTTP listener 127.0.0.1:9644 accepts only local connections"}},
		"a published port":        {Listener{Host: "0.0.0.0", Advertised: ":19644"}, afar, Place{Address: "b1:19644"}},
		"another name":            {Listener{Host: "127.0.0.1", TLS: true, Advertised: "out:1"}, afar, Place{Address: "out:1", TLS: true}},
		"a proxy that adds TLS":   {Listener{Host: "127.0.0.1", Advertised: "https://out/"}, afar, Place{Address: "out:443", TLS: true}},
	} {
		c.listener.Port = 9644
		got := c.listener.For("b1", netip.MustParseAddr(here), netip.MustParseAddr(c.from))
		got.Problem, _, _ = strings.Cut(got.Problem, ": ")
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWhatCannotBeAdvertised(t *testing.T) {
	for _, text := range []string{
		"", "host", "host:0", "host:65536", "0.0.0.0:1", "[::]:1", "ftp://host:1", "http://host/path", "http://a:b@host:1",
		"http://host:1?x", "host:x",
	} {
		if _, _, _, err := Parse(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
