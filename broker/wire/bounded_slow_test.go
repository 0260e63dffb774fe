//go:build integration

package wire

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The walk's estimate is what the bound rests on, so it must not be below what kmsg really allocates.
func TestWalkEstimatesNoLessThanKmsgAllocates(t *testing.T) {
	if raceEnabled {
		t.Skip("allocations are not those of the program under the race detector")
	}
	eachDecoded(t, func(t *testing.T, api API, version int16) {
		for i, body := range bombs(api, version, 32<<10) {
			w := walkBody(api.Key, version, body, math.MaxInt64)
			if !w.ok() {
				t.Fatalf("body %d: %s", i, w.failure)
			}
			into := kmsg.RequestForKey(api.Key)
			into.SetVersion(version)
			allocated := allocatedBy(func() {
				if err := into.ReadFrom(body); err != nil {
					t.Fatal(err)
				}
			})
			if allocated > w.memory+16<<10 {
				t.Errorf("body %d of %d bytes: estimated %d, allocated %d", i, len(body), w.memory, allocated)
			}
		}
	})
}
