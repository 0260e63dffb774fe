package metastore

import "testing"

// The producer ids of a new cluster begin at a place of their own, where every client's numbers are exact: its log may
// one day be joined with another cluster's.
func TestProducerIDsOfNewClustersBeginApart(t *testing.T) {
	begins := map[int64]bool{}
	for range 3 {
		inCluster(t, 3, func(t *testing.T, c *cluster) {
			c.startEach(1, 2, 3)
			first := c.ready().store.Image().NextProducerID
			if first%(1<<32) != 0 || first < 0 || first >= 1<<53 {
				t.Errorf("the first producer id is %d", first)
			}
			begins[first] = true
		})
	}
	if len(begins) < 2 { // three draws of two million are the same once in 10^12
		t.Errorf("all begin at %v", begins)
	}
}
