//go:build integration && long

package process

import (
	"flag"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

var overloadFor = flag.Duration("overload-for", 10*time.Minute, "how long the processors are overloaded")

// TestLongCPUOverloadCausesNoElection runs ten busy loops for each processor beside three nodes under traffic. The
// loops share the nodes' session, or the kernel's autogroups would give all of them together only one share.
func TestLongCPUOverloadCausesNoElection(t *testing.T) {
	w := startWork(t, ServeCluster(t, 3, defaultTimeouts()...))
	before := w.epochs()
	var loops []*running
	for range 10 * runtime.NumCPU() {
		loops = append(loops, start(t, exec.Command("sh", "-c", "while kill -0 $PPID; do :; done")))
	}
	for began := time.Now(); time.Since(began) < *overloadFor; <-time.After(5 * time.Second) {
		w.awaitProgress()
		w.expectEpochs(before)
	}
	for _, loop := range loops {
		select {
		case <-loop.done:
			t.Error("a busy loop ended early")
		default:
			loop.kill()
		}
	}
	w.awaitProgress()
	w.expectEpochs(before)
	t.Logf("%d busy loops, %d records acknowledged, epochs %v", len(loops), w.compacted.acked.Load(), before)
	w.check()
}
