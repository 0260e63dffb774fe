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

func byClass(requests prometheus.Collector) (writes, reads float64) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(requests)
	families, _ := registry.Gather() // gathering counters cannot fail
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			kind := metric.GetLabel()[1].GetValue() // label 0 is the bucket, and label 1 the request type
			begins := func(prefix string) bool { return strings.HasPrefix(kind, prefix) }
			switch {
			case begins("delete") || begins("abort"):
			case slices.ContainsFunc([]string{"get", "head", "stat"}, begins):
				reads += metric.GetCounter().GetValue()
			default:
				writes += metric.GetCounter().GetValue()
			}
		}
	}
	return writes, reads
}
