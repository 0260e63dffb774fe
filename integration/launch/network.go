//go:build linux

package launch

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// isolatedVariable is set for the copy of a program that runs in its own namespaces.
const isolatedVariable = "LAUNCH_ISOLATED"

// IsIsolated reports whether this process was started by the command of Isolated.
func IsIsolated() bool { return os.Getenv(isolatedVariable) != "" }

// Isolated returns the command that runs this program again in new network, mount and PID namespaces, which needs root.
// Whatever the copy mounts, routes or starts is gone when it ends, even if it is killed.
func Isolated() *exec.Cmd {
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS,
	}
	return cmd
}

// SetUpRouter makes the isolated process a router, which reaches every Host that is added later. Call it once.
func SetUpRouter() error {
	if !IsIsolated() {
		return errNotIsolated
	}
	return errors.Join(
		syscall.Mount("proc", "/proc", "proc", 0, ""),
		syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""), // for the names of the namespaces
		ip("link set lo up"),
		os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600),
	)
}

var errNotIsolated = errors.New("network namespaces need root")

// Host is a network namespace behind the router, with a number from 1 to 254.
type Host int

func (h Host) namespace() string { return fmt.Sprint("host", int(h)) }

// Address returns the host's IP address.
func (h Host) Address() string { return fmt.Sprintf("10.31.%d.2", h) }

// Command returns a command line that runs another on the host.
func (h Host) Command(args ...string) []string {
	return append([]string{"ip", "netns", "exec", h.namespace()}, args...)
}

// Add creates the host and connects it to the router.
func (h Host) Add() error {
	name := h.namespace()
	return ip(
		"netns add "+name,
		fmt.Sprintf("link add name to%s type veth peer name eth0 netns %[1]s", name),
		fmt.Sprintf("address add 10.31.%d.1/24 dev to%s", h, name),
		fmt.Sprintf("link set to%s up", name),
		fmt.Sprintf("-n %s address add %s/24 dev eth0", name, h.Address()),
		fmt.Sprintf("-n %s link set eth0 up", name),
		fmt.Sprintf("-n %s link set lo up", name),
		fmt.Sprintf("-n %s route add default via 10.31.%d.1", name, h),
	)
}

// Remove deletes the host.
func (h Host) Remove() error {
	return ip("link delete to"+h.namespace(), "netns delete "+h.namespace())
}

// Drop makes the router silently drop the packets from this host to another that match a selector of `ip rule`.
func (h Host) Drop(to Host, selector string) (heal func() error, err error) {
	rule := fmt.Sprintf("from %s to %s %s blackhole", h.Address(), to.Address(), selector)
	return func() error { return ip("rule delete " + rule) }, ip("rule add " + rule)
}

// MembersOn returns the members of a cluster with one node on each host.
func MembersOn(hosts ...Host) []Member {
	members, voters := make([]Member, len(hosts)), make([]string, len(hosts))
	for i, host := range hosts {
		members[i] = Member{
			id: i + 1, voters: voters, prefix: host.Command(),
			address: host.Address() + ":9092", controller: host.Address() + ":9093",
		}
		voters[i] = fmt.Sprintf("%d@%s", members[i].id, members[i].controller)
	}
	return members
}

// ip runs commands of iproute2, but never in the machine's own network namespace.
func ip(lines ...string) error {
	if !IsIsolated() {
		return errNotIsolated
	}
	for _, line := range lines {
		if output, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", line, err, output)
		}
	}
	return nil
}
