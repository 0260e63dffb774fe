//go:build integration && linux

package faults

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// insideVariable is set for the copy of the test binary that runs in namespaces of its own.
const insideVariable = "FIRN_FAULTS_INSIDE"

// errOutside is why the tests could not enter their namespaces, or nil if they run in them.
var errOutside error

// TestMain runs the tests again in new network, mount and PID namespaces. Whatever they mount, route or start there is
// gone when they end, even if they are killed.
func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(insideVariable) != "" {
		os.Exit(m.Run())
	}
	inside := exec.Command(os.Args[0], os.Args[1:]...)
	inside.Env, inside.Stdout, inside.Stderr = append(os.Environ(), insideVariable+"=1"), os.Stdout, os.Stderr
	inside.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS,
	}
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
		process.Missing(t, "the permission to create namespaces (root)", errOutside)
	}
	for _, program := range []string{"ip", "strace"} {
		if _, err := exec.LookPath(program); err != nil {
			process.Missing(t, program, err)
		}
	}
	n := &network{t: t, hosts: filepath.Join(t.TempDir(), "hosts")}
	n.resolve(nil)
	mount(t, "proc", "/proc", "proc", 0, "")
	mount(t, "tmpfs", "/run", "tmpfs", 0, "") // for the names of the namespaces
	mount(t, n.hosts, "/etc/hosts", "", syscall.MS_BIND, "")
	n.ip("link set lo up")
	must(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600))
	for _, host := range hosts {
		name := namespaceOf(host)
		n.ip("netns add %s", name)
		n.ip("link add name to%s type veth peer name eth0 netns %[1]s", name)
		t.Cleanup(func() { n.ip("link delete to%s", name) })
		n.ip("address add 10.31.%d.1/24 dev to%s", host, name)
		n.ip("link set to%s up", name)
		n.ip("-n %s address add %s/24 dev eth0", name, addressOf(host))
		n.ip("-n %s link set eth0 up", name)
		n.ip("-n %s link set lo up", name)
		n.ip("-n %s route add default via 10.31.%d.1", name, host)
	}
	return n
}

func namespaceOf(host int) string { return fmt.Sprint("host", host) }

func addressOf(host int) string { return fmt.Sprintf("10.31.%d.2", host) }

// on returns the start of a command line that runs a program on a host.
func on(host int) []string { return []string{"ip", "netns", "exec", namespaceOf(host)} }

func (n *network) ip(format string, args ...any) {
	n.t.Helper()
	line := fmt.Sprintf(format, args...)
	if output, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		n.t.Fatalf("ip %s: %v\n%s", line, err, output)
	}
}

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
	rule := fmt.Sprintf("from %s to %s %s blackhole", addressOf(from), addressOf(to), selector)
	n.ip("rule add %s", rule)
	return func() { n.ip("rule delete %s", rule) }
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
