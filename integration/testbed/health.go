package testbed

import (
	"slices"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// healthSettles is longer than a stalled partition or coordinator takes to become a finding.
const healthSettles = 30 * time.Second

// MayEndWith names the health checks whose cause a test leaves behind on purpose.
func (w *World) MayEndWith(checks ...string) { w.provoked = append(w.provoked, checks...) }

// ExpectHealthy ends a test. The nodes that run may report only notices, what MayEndWith has named, and the warnings
// about a node that the test has left down.
func (w *World) ExpectHealthy() {
	w.Helper()
	if w.Failed() {
		return
	}
	<-time.After(healthSettles)
	running := slices.DeleteFunc(slices.Clone(w.Hosts), func(h *Host) bool { return h.Node() == nil })
	if len(running) < len(w.Hosts) {
		w.MayEndWith("voters_missing", "brokers_fenced", "partitions_under_replicated")
	}
	for _, h := range running {
		for _, finding := range h.Inspect().Health(w.Ctx()).Findings {
			if finding.Severity != view.Notice && !slices.Contains(w.provoked, finding.Check) {
				w.Errorf("%s ends with the %s finding %s: %s", h.Name, finding.Severity, finding.Check, finding.What)
			}
		}
	}
}
