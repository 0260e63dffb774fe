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
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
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
	Brokers []struct{ Kafka, HTTP string }
	Console string
	stop    context.CancelFunc
	status  chan int
	errors  *bytes.Buffer // to be read once there is a status
}

func startDev(t *testing.T, args ...string) *devRun {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	r := &devRun{stop: stop, status: make(chan int, 1), errors: &bytes.Buffer{}}
	out, in := io.Pipe()
	go func() {
		r.status <- run(ctx, append([]string{"dev", "-f", "json"}, args...), streams{out: in, err: r.errors})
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

func TestDevRunsAClusterThatIsThereAgainInTheNextRun(t *testing.T) {
	dir, port, http := filepath.Join(t.TempDir(), "dev"), freeRange(t, 3), freeRange(t, 3)
	args := []string{"--data-dir", dir, "--port", fmt.Sprint(port), "--http-port", fmt.Sprint(http)}
	first := startDev(t, args...)
	if len(first.Brokers) != 3 {
		t.Fatalf("brokers %v", first.Brokers)
	}
	for i, broker := range first.Brokers {
		if broker.Kafka != fmt.Sprintf("127.0.0.1:%d", port+i) || broker.HTTP != fmt.Sprintf("127.0.0.1:%d", http+i) {
			t.Errorf("broker %d is at %v", i+1, broker)
		}
	}
	if want := fmt.Sprintf("http://127.0.0.1:%d/", http); first.Console != want {
		t.Errorf("the console is at %q", first.Console)
	}
	shells := make([]shell, len(first.Brokers))
	for i, broker := range first.Brokers {
		shells[i] = shell{broker: broker.Kafka, http: broker.HTTP}
	}
	shells[0].ok(t, "", "topic create events -p 3")
	for _, s := range shells {
		if got := s.ok(t, "", "topic describe events"); !strings.Contains(got, "3 partitions of 3 replicas each") {
			t.Errorf("a topic that asks for no number of replicas:\n%s", got)
		}
	}
	shells[1].ok(t, "a\nb\n", "produce events -p 2")
	if got := shells[2].ok(t, "", "consume events --group readers"); got != "a\nb\n" {
		t.Errorf("consumed %q", got)
	}
	taken := firn(t, "", append([]string{"dev"}, args...)...)
	if taken.status != 1 || !strings.Contains(taken.err, fmt.Sprintf("port %d", port)) ||
		!strings.Contains(taken.err, "--port") {
		t.Errorf("a second run on the same ports: status %d, %q", taken.status, taken.err)
	}
	first.end(t)

	if fewer := firn(t, "", append([]string{"dev", "--brokers", "1"}, args...)...); fewer.status != 1 ||
		!strings.Contains(fewer.err, "--brokers 3") {
		t.Errorf("with fewer brokers: status %d, %q", fewer.status, fewer.err)
	}
	second := startDev(t, args...)
	shells[0].ok(t, "c\n", "produce events -p 2")
	if got := shells[1].ok(t, "", "consume events --group readers"); got != "c\n" {
		t.Errorf("the group continues with %q", got)
	}
	second.end(t)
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
	one.end(t)
	if _, err := os.Stat(filepath.Join(dir, "broker-1")); err != nil {
		t.Error(err)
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
