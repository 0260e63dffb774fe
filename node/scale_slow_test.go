//go:build integration

package node

import (
	"testing"

	"github.com/firnlog/firn/integration/crowd"
)

// Whoever walks through all partitions after a change has the list of a large topic made, which shows in the bytes.
func TestAChangeCostsNoMoreInALargeCluster(t *testing.T) {
	for name, shapes := range map[string][2]crowd.Shape{
		"one topic":   {{Topics: 1, PartitionsOfTopic: 1000}, {Topics: 1, PartitionsOfTopic: 100_000}},
		"many topics": {{Topics: 1000, PartitionsOfTopic: 1}, {Topics: 10_000, PartitionsOfTopic: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			small, large := costs(t, shapes[0]), costs(t, shapes[1])
			for i, change := range changesOfACrowd {
				t.Logf("%s: %d bytes beside %d", change.name, large[i], small[i])
				if large[i] > small[i]*3/2 { // the trees of topics grow a little
					t.Errorf("%s: %d bytes with %+v, %d with %+v", change.name, large[i], shapes[1], small[i], shapes[0])
				}
			}
		})
	}
}
