//go:build integration && linux

package faults

import (
	"flag"
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

var rounds = flag.Int("rounds", 0, "strike a broker and the controller with each fault so many times; 0 is a short run")

const (
	// maxPause is how long docs/reference/guarantees.md allows acks=all to stand still.
	maxPause = 15 * time.Second
	// maxEarlyPause is shorter than the wait for a session to expire.
	maxEarlyPause = 7 * time.Second
	// A fault lasts longer than maxPause, so that writes must resume while it lasts.
	shortFault = 20 * time.Second
	longFault  = 45 * time.Second
	// Three nodes may together hold so many more goroutines or descriptors than before the first fault: each keeps spare
	// connections to the others.
	goroutineSlack, descriptorSlack = 30, 30
	// maxHeapGrowthMB is what the memtables and caches of a node's two metadata databases may take, as
	// docs/reference/resources.md says. Nothing else may grow with the number of faults.
	maxHeapGrowthMB = nodeCount * 24
)

// TestTheClusterRecoversWithoutAnOperator strikes one cluster with one fault after the other.
func TestTheClusterRecoversWithoutAnOperator(t *testing.T) {
	c := startCluster(t)
	c.createTopic("tiered", map[string]*string{
		"remote.storage.enable": new("true"), "segment.ms": new("10000"), "local.retention.bytes": new("1"),
	})
	c.createTopic("local", map[string]*string{})
	c.settle(t, c.nodes[0])
	w := &workload{
		cluster: c, byDefault: c.startProducer("tiered"), impatient: c.startProducer("local", "socket.timeout.ms=2000"),
	}
	w.awaitProgress(t)
	w.health(t, c.nodes[0]) // the nodes connect to each other for it
	w.before = c.usage(t)
	t.Logf("before the first fault: %+v", w.before)
	for _, f := range allFaults() {
		if *rounds == 0 && f.inShortRun != "" {
			w.run(t, f, f.inShortRun, shortFault)
		}
		for range *rounds {
			w.run(t, f, broker, longFault)
			w.run(t, f, controller, longFault)
		}
	}
	c.checkRecords(w.byDefault)
	c.checkRecords(w.impatient)
}

type workload struct {
	*cluster
	byDefault, impatient *producer
	before               usage
}

func (w *workload) awaitProgress(t *testing.T) {
	t.Helper()
	w.byDefault.awaitProgress(t)
	w.impatient.awaitProgress(t)
}

func (w *workload) run(t *testing.T, f fault, victimIs role, lasts time.Duration) {
	t.Run(f.name+"/"+string(victimIs), func(t *testing.T) {
		victim := w.controller(t)
		if victimIs == broker {
			victim = w.others(victim)[0]
		}
		t.Logf("%s: the victim is node %d", time.Now().Format("15:04:05.000"), victim.id)
		w.strike(t, f, victim, lasts)
		w.settle(t, victim)
		w.awaitProgress(t)
		w.expectNoLeak(t)
	})
}

// strike holds a fault and checks what clients and operators see meanwhile.
func (w *workload) strike(t *testing.T, f fault, victim *node, lasts time.Duration) {
	defer f.start(t, w.cluster, victim)()
	began := time.Now()
	<-time.After(lasts)
	judged := w.byDefault
	if f.unreachable {
		judged = w.impatient
	}
	judged.awaitProgress(t) // a pause that has begun late counts in full
	t.Logf("longest pause: %.1f s by default, %.1f s with socket.timeout.ms=2000",
		w.byDefault.longestPause(began).Seconds(), w.impatient.longestPause(began).Seconds())
	allowed := maxPause
	if f.silent {
		allowed = maxEarlyPause
	}
	if judged.longestPause(began) > allowed {
		t.Errorf("writes did not resume within %v", allowed)
	}
	if f.unready {
		if status, body := victim.Get("/readyz"); status == http.StatusOK {
			t.Errorf("the victim is ready: %s", body)
		}
	}
	if f.transient {
		return
	}
	for _, n := range w.others(victim) {
		if status, body := n.Get("/readyz"); status != http.StatusOK {
			t.Errorf("healthy node %d is not ready: %s", n.id, body)
		}
	}
	health := w.health(t, w.others(victim)[0])
	t.Logf("firn cluster health:\n%s%s", health.Stdout, health.Stderr)
	if health.Status == 0 {
		t.Error("health reports no problem")
	}
}

func (w *workload) health(t *testing.T, n *node) process.Result {
	return process.Command{Path: process.Firn(t), Args: []string{"cluster", "health", "--http", n.HTTP}}.Run(t)
}

func (w *workload) expectNoLeak(t *testing.T) {
	again := time.NewTicker(time.Second)
	defer again.Stop()
	for began := time.Now(); ; <-again.C {
		now := w.usage(t)
		if now.goroutines <= w.before.goroutines+goroutineSlack && now.descriptors <= w.before.descriptors+descriptorSlack &&
			now.heapMB <= w.before.heapMB+maxHeapGrowthMB {
			t.Logf("afterwards: %+v", now)
			return
		}
		if time.Since(began) > time.Minute {
			for _, n := range w.nodes {
				_, stacks := n.Get("/debug/pprof/goroutine?debug=1")
				t.Logf("goroutines of node %d:\n%s", n.id, stacks)
			}
			t.Fatalf("the nodes hold %+v, and held %+v before the first fault", now, w.before)
		}
	}
}
