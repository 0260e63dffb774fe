//go:build integration

package simulation

import (
	"slices"
	"time"
)

// cutOffLeader cuts a partition's leader off from its followers, or from one. If possible, all still reach the
// controller.
func cutOffLeader(e *episode) {
	controller := e.newestImage().Controller
	p, found := e.ledPartition(func(p placement) bool { return !slices.Contains(p.Replicas, controller) })
	if !found {
		return
	}
	followers := e.followersOf(p)
	if e.random.IntN(3) == 0 {
		followers = []*node{oneOf(e.random, followers...)}
	}
	var heals []func()
	for _, follower := range followers {
		heals = append(heals, e.sever(e.nodeOf(p.Leader), follower))
	}
	time.Sleep(upTo(e.random, 12*e.session))
	e.pause()
	e.healInTurn(heals)
}
