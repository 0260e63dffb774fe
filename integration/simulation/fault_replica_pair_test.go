//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// replicaPair takes down a partition's follower and its leader, one after the other. At most one of them loses writes.
func replicaPair(e *episode) {
	leader, follower := e.claimPair(func(p placement) bool { return len(p.ISR) == 2 })
	if leader == nil {
		return
	}
	first, second := follower, leader
	if e.random.IntN(4) == 0 {
		first, second = second, first
	}
	endFirst, endSecond := oneOf(e.random, e.endSomehow, e.endSomehow, e.dropVolume), e.endWithoutLoss
	if e.random.IntN(2) == 0 {
		endFirst, endSecond = endSecond, endFirst
	}
	if e.random.IntN(5) < 2 {
		e.keepApart(first, second, endFirst, endSecond)
		return
	}
	endFirst(first)
	if e.random.IntN(3) > 0 {
		time.Sleep(e.session)
		e.pause()
	}
	endSecond(second)
	if e.random.IntN(4) == 0 {
		first, second = second, first
	}
	first.start()
	e.pause()
	second.start()
}

// keepApart restarts the first node, which does not reach the second before that goes down too. The second may still
// know what the first had before its restart, and often nothing has been written since.
func (e *episode) keepApart(first, second *node, endFirst, endSecond func(*node)) {
	if e.random.IntN(3) > 0 {
		e.rest(6 * e.session)
		time.Sleep(e.session / 20) // requests in flight complete
	}
	endFirst(first)
	var heal func()
	if e.random.IntN(2) == 0 {
		heal = e.sever(first, second)
	} else {
		heal = e.blockPort(second) // the first can register even if the second is the controller
	}
	first.start()
	e.soon(func() bool { return first.serving() != nil })
	time.Sleep(upTo(e.random, 2*e.session))
	endSecond(second)
	heal()
	e.pause()
	second.start()
}

// claimPair claims the leader and a follower of a partition, if possible of a preferred one. It may return nil.
func (e *episode) claimPair(preferred ...func(placement) bool) (leader, follower *node) {
	if !e.soon(func() bool {
		p, found := e.ledPartition(preferred...)
		if !found {
			return false
		}
		leader, follower = e.nodeOf(p.Leader), oneOf(e.random, e.followersOf(p)...)
		if !e.claim(leader, follower) {
			return false
		}
		e.tracef("%v has leader %v and follower %v", p.name, leader, follower)
		return true
	}) {
		return nil, nil
	}
	return leader, follower
}

// ledPartition draws a partition that has a leader and followers, and meets the preferences as far as possible.
func (e *episode) ledPartition(preferred ...func(placement) bool) (placement, bool) {
	all := slices.DeleteFunc(e.placements(), func(p placement) bool {
		return p.Leader == kafka.NoBroker || len(p.Replicas) < 2
	})
	for _, fits := range preferred {
		if slices.ContainsFunc(all, fits) {
			all = slices.DeleteFunc(all, func(p placement) bool { return !fits(p) })
		}
	}
	if len(all) == 0 {
		return placement{}, false
	}
	return oneOf(e.random, all...), true
}

func (s *simulation) followersOf(p placement) (followers []*node) {
	for _, id := range p.Replicas {
		if id != p.Leader {
			followers = append(followers, s.nodeOf(id))
		}
	}
	return followers
}
