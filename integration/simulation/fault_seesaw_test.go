package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// seesaw lets two replicas run in turn and never together. Where unclean elections are allowed or requested, their logs
// diverge, from each other and from the bucket.
func seesaw(e *episode) {
	up, down := e.claimPair(func(p placement) bool { return len(p.Replicas) == 2 && p.Minimum() == 1 })
	if up == nil {
		return
	}
	elects := e.random.IntN(2) == 0
	e.endWithoutLoss(down)
	for range 2 + e.random.IntN(3) {
		repair := func() {}
		if e.random.IntN(2) == 0 {
			repair = e.breakBucket(nil, objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		}
		time.Sleep(between(e.random, 2*e.session, 6*e.session))
		e.endWithoutLoss(up)
		repair()
		up, down = down, up
		up.start()
		if e.soon(func() bool { return up.serving() != nil }) && elects {
			time.Sleep(2 * e.session)
			e.electUnclean(func(p placement) bool { return slices.Contains(p.Replicas, up.brokerID()) })
		}
	}
	e.pause()
	down.start()
}
