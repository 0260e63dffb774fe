//go:build integration && linux

package faults

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// fault is something that happens to one node until it is healed.
type fault struct {
	name  string
	start func(t *testing.T, c *cluster, victim *node) (heal func())
	// unreachable: clients get no response from the victim, so only one with a short socket timeout moves on in time.
	unreachable bool
	// silent: no node hears the victim, so it is replaced before its session expires.
	silent bool
	// unready: the victim must fail its readiness probe.
	unready bool
	// transient: the cluster is whole again before the fault is healed, so health has nothing to report.
	transient bool
	// inShortRun is the role of the victim in the short run, if the fault is part of it.
	inShortRun role
}

type role string

const (
	controller role = "controller" // which also leads partitions
	broker     role = "broker"     // a partition leader that is not the controller
)

func allFaults() []fault {
	return []fault{
		{name: "all_packets_lost", start: loseAllPackets, unreachable: true, silent: true, unready: true, inShortRun: broker},
		{name: "packets_of_peers_lost", start: losePeers, unready: true},
		{name: "packets_to_peers_lost", start: loseOutgoingPackets, unready: true, inShortRun: controller},
		{name: "peers_cannot_connect", start: loseIncomingConnections, inShortRun: broker},
		{name: "sigstop", start: stop, unreachable: true, silent: true, inShortRun: controller},
		{name: "hung_fsync", start: hang("fsync,fdatasync"), unready: true, inShortRun: controller},
		{name: "hung_write", start: hang("pwrite64,pwritev,fsync,fdatasync"), unready: true},
		{name: "full_disk", start: fillDisk, unready: true, inShortRun: broker},
		// It restarts nodes, which would hide the leaks of later faults.
		{name: "swapped_addresses", start: swapAddresses, unreachable: true, transient: true, inShortRun: broker},
	}
}

func all(heals ...func()) func() {
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

func loseAllPackets(t *testing.T, c *cluster, victim *node) func() {
	return all(losePeers(t, c, victim), c.drop(victim.host, clientHost, ""), c.drop(clientHost, victim.host, ""))
}

func losePeers(t *testing.T, c *cluster, victim *node) func() {
	heals := []func(){loseOutgoingPackets(t, c, victim)}
	for _, peer := range c.others(victim) {
		heals = append(heals, c.drop(peer.host, victim.host, ""))
	}
	return all(heals...)
}

func loseOutgoingPackets(_ *testing.T, c *cluster, victim *node) func() {
	var heals []func()
	for _, peer := range c.others(victim) {
		heals = append(heals, c.drop(victim.host, peer.host, ""))
	}
	return all(heals...)
}

// loseIncomingConnections is a wrong firewall rule: the connections that the victim opens still work.
func loseIncomingConnections(_ *testing.T, c *cluster, victim *node) func() {
	var heals []func()
	for _, peer := range c.others(victim) {
		heals = append(heals, c.drop(peer.host, victim.host, fmt.Sprintf("ipproto tcp dport %d-%d", brokerPort, controllerPort)))
	}
	return all(heals...)
}

func stop(t *testing.T, _ *cluster, victim *node) func() {
	must(t, syscall.Kill(victim.PID(), syscall.SIGSTOP))
	return func() { must(t, syscall.Kill(victim.PID(), syscall.SIGCONT)) }
}

// hang blocks some system calls of a node until strace detaches.
func hang(calls string) func(*testing.T, *cluster, *node) func() {
	return func(t *testing.T, _ *cluster, victim *node) func() {
		strace := exec.Command("strace", "--follow-forks", "--attach", fmt.Sprint(victim.PID()), "--output", os.DevNull,
			"--trace", calls, "--inject", calls+":delay_enter=3600s")
		stderr, err := strace.StderrPipe()
		must(t, err)
		must(t, strace.Start())
		if line, err := bufio.NewReader(stderr).ReadString('\n'); !strings.Contains(line, "attached") {
			t.Fatalf("strace did not attach: %q, %v", line, err)
		}
		return func() {
			must(t, strace.Process.Kill())
			strace.Wait()
		}
	}
}

// fillDisk is another program that takes all space of the disk with the logs and the metadata, and also whatever the
// node frees.
func fillDisk(t *testing.T, _ *cluster, victim *node) func() {
	file, err := os.Create(filepath.Join(victim.disk, "other-program"))
	must(t, err)
	block := make([]byte, 1<<20)
	fill := func() error {
		for {
			if _, err := file.Write(block); errors.Is(err, syscall.ENOSPC) {
				return nil
			} else if err != nil {
				return err
			}
		}
	}
	must(t, fill())
	healed, done := make(chan struct{}), make(chan error)
	go func() {
		for {
			select {
			case <-time.After(200 * time.Millisecond):
				if err := fill(); err != nil {
					done <- err
					return
				}
			case <-healed:
				done <- nil
				return
			}
		}
	}()
	return func() {
		close(healed)
		must(t, errors.Join(<-done, file.Close(), os.Remove(file.Name())))
	}
}

// swapAddresses restarts the victim and another node with each other's IP address. DNS follows 3 s later, as with pods.
func swapAddresses(t *testing.T, c *cluster, victim *node) func() {
	other := c.others(victim)[0]
	if other == c.controller(t) {
		other = c.others(victim)[1]
	}
	victim.Kill()
	other.Kill()
	victim.host, other.host = other.host, victim.host
	c.begin(victim)
	c.begin(other)
	<-time.After(3 * time.Second)
	c.updateDNS()
	return func() {
		c.awaitReady(victim)
		c.awaitReady(other)
	}
}
