//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// seesaw lets two replicas run in turn and never together. Where unclean elections are allowed or requested, their logs
// diverge. The bucket is unreachable during the first turns, so that they can also diverge from what is uploaded later.
func seesaw(e *episode) {
	up, down := e.claimPair(
		func(p placement) bool { return len(p.Replicas) == 2 && p.Minimum() == 1 },
		func(p placement) bool { return p.topic.Configs["remote.storage.enable"] == "true" },
	)
	if up == nil {
		return
	}
	elects, turnsWithoutBucket := e.random.IntN(6) > 0 && !e.strict, oneOf(e.random, 0, 1, 2, 2, 2, 2)
	repair := func() {}
	if turnsWithoutBucket > 0 {
		repair = e.breakBucket(nil, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	}
	e.endWithoutLoss(down)
	for turn := range 3 + e.random.IntN(2) {
		time.Sleep(between(e.random, e.session, 5*e.session))
		if turn > 0 && e.random.IntN(4) > 0 {
			e.rest(10 * e.session) // the next leader writes nothing in its epoch
		}
		e.endWithoutLoss(up)
		if turn+1 == turnsWithoutBucket {
			repair()
		}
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
