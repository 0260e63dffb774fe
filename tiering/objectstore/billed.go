package objectstore

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Billed counts the requests so far in the two usual price classes: writes and listings, and reads. Deletions are free.
// For a local store it counts operations.
func (m *Metrics) Billed() (writes, reads float64) {
	if writes, reads = byClass(m.http); writes+reads == 0 {
		return byClass(m.requests)
	}
	return writes, reads
}

// BilledAfterDeletion returns the byte-seconds that minimum storage times add to the objects written so far.
func (m *Metrics) BilledAfterDeletion() (byteSeconds float64) {
	eachCount(m.minimumTime, func(_ string, count float64) { byteSeconds += count })
	return byteSeconds
}

func byClass(requests prometheus.Collector) (writes, reads float64) {
	eachCount(requests, func(kind string, count float64) {
		begins := func(prefix string) bool { return strings.HasPrefix(kind, prefix) }
		switch {
		case begins("delete") || begins("abort"):
		case slices.ContainsFunc([]string{"get", "head", "stat"}, begins):
			reads += count
		default:
			writes += count
		}
	})
	return writes, reads
}

// eachCount calls visit with the last label and the value of each counter.
func eachCount(counters prometheus.Collector, visit func(label string, count float64)) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(counters)
	families, _ := registry.Gather() // gathering counters cannot fail
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			labels := metric.GetLabel()
			visit(labels[len(labels)-1].GetValue(), metric.GetCounter().GetValue())
		}
	}
}
