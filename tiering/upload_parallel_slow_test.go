//go:build integration

package tiering_test

import (
	"testing"
	"time"
)

func TestABacklogIsUploadedInFewRoundTrips(t *testing.T) {
	for name, test := range map[string]struct {
		backlog
		concurrency, inFlight, roundTrips int
	}{
		"small segments of one partition":   {backlog{1, 120, 15_000}, 0, 64, 2},
		"small segments of many partitions": {backlog{40, 3, 15_000}, 0, 64, 2},
		"large segments of one partition":   {backlog{1, 16, 1 << 20}, 0, 8, 2},
		"large segments of many partitions": {backlog{5, 4, 1 << 20}, 0, 10, 2},
		"small segments with a set limit":   {backlog{1, 20, 15_000}, 10, 10, 2},
		"large segments with a set limit":   {backlog{4, 4, 1 << 20}, 16, 16, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b, puts := withSlowPuts(t, test.concurrency)
				test.write(b)
				b.propose(pauseBacklog("false"))
				b.sleep(time.Duration(test.roundTrips)*putDelay + putDelay/2)
				if got, want := test.committed(b), test.partitions*test.segments; got != want {
					t.Errorf("%d of %d segments are committed after %d round trips", got, want, test.roundTrips)
				}
				if most, flows, without := puts.usage(); most != test.inFlight || flows != 1 || without != 0 {
					t.Errorf("%d uploads at a time, want %d; %d flows, %d uploads without one",
						most, test.inFlight, flows, without)
				}
				b.close()
			})
		})
	}
}
