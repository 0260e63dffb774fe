//go:build integration && linux

package faults

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// errOutside is why the tests could not enter their namespaces, or nil if they run in them.
var errOutside error

// TestMain runs the tests again in their own namespaces.
func TestMain(m *testing.M) {
	flag.Parse()
	if launch.IsIsolated() {
		errOutside = launch.SetUpRouter()
		os.Exit(m.Run())
	}
	inside := launch.Isolated()
	if errOutside = inside.Start(); errOutside != nil {
		os.Exit(m.Run()) // each test reports what is missing
	}
	if err := inside.Wait(); err != nil {
		if exit := (*exec.ExitError)(nil); !errors.As(err, &exit) || !exit.Exited() {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

// Hosts have the numbers 1 to 3 for nodes, and this one for clients.
const clientHost = 9

// network is a router, on which the test itself runs, and a network namespace for each host. The router drops packets
// between hosts without telling either of them. The test always reaches every host.
type network struct {
	t     *testing.T
	hosts string // the file that all processes see as /etc/hosts
}

func newNetwork(t *testing.T, hosts ...int) *network {
	t.Helper()
	if errOutside != nil {
		process.Missing(t, "namespaces (root and iproute2)", errOutside)
	}
	if _, err := exec.LookPath("strace"); err != nil {
		process.Missing(t, "strace", err)
	}
	n := &network{t: t, hosts: filepath.Join(t.TempDir(), "hosts")}
	n.resolve(nil)
	mount(t, n.hosts, "/etc/hosts", "", syscall.MS_BIND, "")
	for _, host := range hosts {
		must(t, launch.Host(host).Add())
		t.Cleanup(func() { must(t, launch.Host(host).Remove()) })
	}
	return n
}

func addressOf(host int) string { return launch.Host(host).Address() }

// on returns the start of a command line that runs a program on a host.
func on(host int) []string { return launch.Host(host).Command() }

// resolve makes names resolve to hosts.
func (n *network) resolve(hosts map[string]int) {
	n.t.Helper()
	text := "127.0.0.1 localhost\n"
	for name, host := range hosts {
		text += addressOf(host) + " " + name + "\n"
	}
	must(n.t, os.WriteFile(n.hosts, []byte(text), 0o644))
}

// drop silently drops the packets from one host to another that match a selector of `ip rule`.
func (n *network) drop(from, to int, selector string) (heal func()) {
	n.t.Helper()
	undo, err := launch.Host(from).Drop(launch.Host(to), selector)
	must(n.t, err)
	return func() { must(n.t, undo()) }
}

func mount(t *testing.T, source, target, kind string, flags uintptr, options string) {
	t.Helper()
	if err := syscall.Mount(source, target, kind, flags, options); err != nil {
		t.Fatalf("mount %s: %v", target, err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(target, syscall.MNT_DETACH)) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
