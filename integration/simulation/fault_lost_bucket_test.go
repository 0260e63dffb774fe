//go:build integration

package simulation

import "github.com/firnlog/firn/tiering/objectstore/objectstoretest"

// lostBucket keeps the bucket unreachable until after the liveness phase, so that the cluster has to recover from other
// faults without it.
func lostBucket(e *episode) {
	if e.faults.permanence == 0 || !e.claim(bucketAway) {
		return
	}
	then := oneOf(e.random, objectstoretest.Refuse(), objectstoretest.Refuse(), objectstoretest.Stall())
	repair := e.breakBucket(nil, objectstoretest.Rule{When: objectstoretest.Always(), Then: then})
	e.stay(nil)
	repair()
}
