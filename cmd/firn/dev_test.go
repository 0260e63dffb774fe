package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// freeRange finds the first of several ports in a row that are free, and so are those of the same brokers for each other.
// The ports are below those that the system gives to connections.
func freeRange(t *testing.T, count int) int {
	t.Helper()
	free := func(port int) bool {
		// As in launch.FreePorts, a UDP socket keeps the port from other tests, also while its node is down.
		address := fmt.Sprint("127.0.0.1:", port)
		reservation, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", address)
		if err != nil {
			return false
		}
		t.Cleanup(func() { _ = reservation.Close() })
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		return err == nil && listener.Close() == nil
	}
	for range 100 {
		first, found := 10_000+rand.IntN(20_000), true
		for i := range count {
			found = found && free(first+i) && free(first+100+i)
		}
		if found {
			return first
		}
	}
	t.Fatal("no free ports")
	return 0
}

// devRun is `firn dev` while it runs.
type devRun struct {
	Brokers  []struct{ Kafka, HTTP string }
	Console  string
	Registry string
	stop     context.CancelFunc
	status   chan int
	errors   *bytes.Buffer // to be read once there is a status
}

func startDev(t *testing.T, args ...string) *devRun {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	r := &devRun{stop: stop, status: make(chan int, 1), errors: &bytes.Buffer{}}
	out, in := io.Pipe()
	go func() {
		r.status <- run(ctx, append([]string{"dev", "-f", "json", "--registry-port", "0"}, args...), streams{out: in, err: r.errors})
		in.Close()
	}()
	if err := json.NewDecoder(out).Decode(r); err != nil {
		stop()
		t.Fatalf("firn dev %s: status %d, %v\n%s", args, <-r.status, err, r.errors)
	}
	go io.Copy(io.Discard, out) // the end of the line, which the decoder leaves
	return r
}

// end interrupts the command, which then has done what it should.
func (r *devRun) end(t *testing.T) {
	t.Helper()
	r.stop()
	select {
	case status := <-r.status:
		if status != 0 {
			t.Errorf("status %d\n%s", status, r.errors)
		}
	case <-time.After(time.Minute):
		t.Fatal("firn dev does not stop")
	}
}

func TestDevRunsASingleBroker(t *testing.T) {
	dir := t.TempDir()
	one := startDev(t, "--brokers", "1", "--data-dir", dir, "--port", fmt.Sprint(freeRange(t, 1)),
		"--http-port", fmt.Sprint(freeRange(t, 1)), "--set", "num.partitions=4")
	s := shell{broker: one.Brokers[0].Kafka}
	s.ok(t, "", "topic create events")
	if got := s.ok(t, "", "topic list -f json"); !strings.Contains(got, `"partitions": 4`) {
		t.Errorf("topics %s", got)
	}
	s.expectWarning(t, "topic alter events -c local.retention.ms=1d")
	if got := s.ok(t, "", "topic describe events --all"); !strings.Contains(squeeze(got), "remote.storage.enable true") {
		t.Errorf("a new topic is not tiered:\n%s", got)
	}
	one.end(t)
	if _, err := os.Stat(filepath.Join(dir, "broker-1")); err != nil {
		t.Error(err)
	}
}

func TestDevMovesTheRegistryOffABusyPort(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	_, port, _ := net.SplitHostPort(busy.Addr().String())
	one := startDev(t, "--brokers", "1", "--data-dir", t.TempDir(), "--port", fmt.Sprint(freeRange(t, 1)),
		"--http-port", fmt.Sprint(freeRange(t, 1)), "--registry-port", port)
	shell{broker: one.Brokers[0].Kafka}.ok(t, "", "schema list --registry "+one.Registry)
	one.end(t)
	if !strings.Contains(one.errors.String(), "schema registry is busy") {
		t.Errorf("no warning in %q", one.errors)
	}
}

func TestDevRefusesWhatIsNoCluster(t *testing.T) {
	for _, test := range []struct {
		args   string
		status int
		want   string
	}{
		{"--brokers 0", 2, "--brokers"}, {"--brokers 10", 2, "between 1 and 9"}, {"--port 65500", 2, "--port"},
		{"--http-port 0", 2, "--http-port"}, {"--http-port 9094", 2, "--http-port"}, {"--http-port 9191", 2, "--http-port"},
		{"--set num.partitions=many", 1, "num.partitions"},
		{"--set node.id=7", 2, "node.id"}, {"--format xml", 2, "xml"}, {"here", 2, "here"},
	} {
		args := append([]string{"dev", "--data-dir", t.TempDir()}, strings.Fields(test.args)...)
		if got := firn(t, "", args...); got.status != test.status || !strings.Contains(got.err, test.want) {
			t.Errorf("dev %s: status %d, %q", test.args, got.status, got.err)
		}
	}
}
