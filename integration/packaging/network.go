//go:build integration

package packaging

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// Network stands for the network and the name service of containers. Each HOST:PORT in it is a free port on loopback.
type Network struct {
	t     testing.TB
	at    map[string]string
	taken map[string]bool
}

// NewNetwork makes one without hosts.
func NewNetwork(t testing.TB) *Network {
	return &Network{t: t, at: map[string]string{}, taken: map[string]bool{}}
}

// Join gives a host ports.
func (n *Network) Join(host string, ports ...string) {
	n.t.Helper()
	for _, port := range ports {
		free := process.FreeAddress(n.t)
		for n.taken[free] {
			free = process.FreeAddress(n.t)
		}
		n.Lead(net.JoinHostPort(host, port), free)
	}
}

// Lead has an address lead to one on loopback, as a published port does.
func (n *Network) Lead(address, to string) { n.at[address], n.taken[to] = to, true }

// At is where an address leads. One that the network does not have fails the test, so no name is ever looked up.
func (n *Network) At(address string) string {
	n.t.Helper()
	at, known := n.at[address]
	if !known {
		n.t.Fatalf("nobody is at %s", address)
	}
	return at
}

// All is At of several addresses.
func (n *Network) All(addresses ...string) []string {
	n.t.Helper()
	all := make([]string, len(addresses))
	for i, address := range addresses {
		all[i] = n.At(address)
	}
	return all
}

// address finds HOST:PORT in a setting; a listener on all addresses has no host.
var address = regexp.MustCompile(`[\w.-]*:\d{4,5}\b`)

// translate replaces the addresses in the arguments or variables of a host.
func (n *Network) translate(host string, words []string) []string {
	n.t.Helper()
	translated := make([]string, len(words))
	for i, word := range words {
		translated[i] = address.ReplaceAllStringFunc(word, func(found string) string {
			if strings.HasPrefix(found, ":") {
				found = host + found
			}
			return n.At(found)
		})
	}
	return translated
}

// Command is the built firn with the arguments and the environment of a container.
func (n *Network) Command(host string, args, env []string) process.Command {
	n.t.Helper()
	return process.Command{
		Path: "env", Dir: n.t.TempDir(),
		Args: slices.Concat([]string{"-i"}, n.translate(host, env), []string{process.Firn(n.t)}, n.translate(host, args)),
	}
}

// Serve starts such a command as a node that can do the Job.
func (n *Network) Serve(host string, args, env []string) *process.Session {
	n.t.Helper()
	return serve(n.t, n.Command(host, args, slices.Concat(env, hurry)))
}

// serve starts a node, which prints nothing but its log.
func serve(t testing.TB, node process.Command) *process.Session {
	t.Helper()
	return node.Start(t, func(context.Context, []byte) {})
}
