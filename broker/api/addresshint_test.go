package api

import (
	"net/netip"
	"testing"
)

func TestAddressesThatAClientProbablyCannotReach(t *testing.T) {
	for _, test := range []struct {
		name, advertised, local, remote string
		want                            bool
	}{
		{"the container's address on Docker's host", "", "172.17.0.2", "172.17.0.1", true},
		{"the container's address on Podman's host", "", "10.88.0.2", "10.88.0.1", true},
		{"the container's address in another container", "", "172.17.0.2", "172.17.0.3", false},
		{"a private address behind NAT", "", "10.0.0.2", "203.0.113.7", true},
		{"a private address in another subnet", "", "10.0.0.2", "10.1.0.1", false},
		{"a public address", "", "198.51.100.2", "203.0.113.1", false},
		{"IPv6", "", "fd00::2", "fd00::1", false},
		{"loopback on the host", "127.0.0.1", "172.17.0.2", "192.168.65.1", false},
		{"loopback in another container", "127.0.0.1", "172.17.0.2", "172.17.0.3", true},
		{"localhost on another machine", "localhost", "fd00::2", "fd00::3", true},
		{"the container's name on the host", "firn", "172.18.0.2", "172.18.0.1", true},
		{"the container's name in another container", "firn", "172.18.0.2", "172.18.0.3", false},
		{"a DNS name on the host", "kafka.example", "172.18.0.2", "172.18.0.1", false},
	} {
		got := probablyUnreachable(test.advertised, netip.MustParseAddr(test.local), netip.MustParseAddr(test.remote))
		if got != test.want {
			t.Errorf("%s: got %t", test.name, got)
		}
	}
}
