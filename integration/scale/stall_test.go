//go:build integration

package scale

import (
	"testing"
	"time"
)

// One stall raises the silence that a stream is allowed to three times its length, even if its connection closes.
//
//suite:compat
func TestReplayKeepsThePaceBesideAGroupThatVanishedAfterAStall(t *testing.T) {
	runReplay(t, 200, usualBatches, noDiskCache, func(r *replay) {
		var group []*consumer
		for i := range 20 {
			group = append(group, r.consumer(i, 100, 20))
		}
		for _, pause := range []time.Duration{time.Minute, 10 * time.Second} {
			for range 4 {
				for _, c := range group {
					c.fetch()
				}
				time.Sleep(200 * time.Millisecond)
			}
			time.Sleep(pause)
		}
		next := r.consumer(100, 200, 1)
		for _, c := range group {
			c.client.Close()
		}
		time.Sleep(30 * time.Second)
		next.run(200, time.Second)
		if rate := next.run(200, time.Second); rate < 180 {
			r.Errorf("%.0f MB/s, 30 s after all other consumers have disconnected", rate)
		}
	})
}
