//go:build integration

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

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
