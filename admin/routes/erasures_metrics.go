package routes

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
)

// Collectors returns the metrics of the cluster's erasures, which are the same on each node.
func (a *Erasures) Collectors() []prometheus.Collector {
	gauge := func(name, help string, add func(value float64, s erase.Status) float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() (value float64) {
			img := a.Metadata.Image()
			for _, e := range img.Erasures {
				if e.Stage != image.ErasureDone {
					value = add(value, erase.Describe(img, e))
				}
			}
			return value
		})
	}
	return []prometheus.Collector{
		gauge("firn_erasures_running", "Erasures that are not done.",
			func(count float64, _ erase.Status) float64 { return count + 1 }),
		gauge("firn_erasures_blocked", "Erasures that may need an operator, other than for a failing table.",
			func(count float64, s erase.Status) float64 {
				if s.Blocked {
					count++
				}
				return count
			}),
		gauge("firn_erasure_oldest_age_seconds", "Time since the oldest erasure that is not done was ordered.",
			func(age float64, s erase.Status) float64 {
				return max(age, time.Since(time.UnixMilli(s.OrderedAt)).Seconds())
			}),
	}
}
