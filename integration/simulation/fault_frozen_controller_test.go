//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

const controllerWoken = "a replaced controller woke up in a healthy cluster"

// frozenController pauses the controller until it is replaced, and all sessions have expired as far as it knows. When
// it wakes up, the other brokers must keep their registrations and their partitions.
func frozenController(e *episode) {
	if !e.soon(e.isSettled) || len(e.voters()) < 3 || e.newestImage().Controller == kafka.NoBroker {
		return
	}
	n := e.nodeOf(e.newestImage().Controller)
	end := e.afflict(nodePaused, n, nil)
	n.impair(func(i *impairment) { i.paused = true })
	replaced := e.soon(func() bool {
		return !slices.Contains([]kafka.BrokerID{kafka.NoBroker, n.brokerID()}, e.newestImage().Controller)
	})
	if !replaced {
		e.failf("%v is paused, and no other voter has become the controller", n)
	}
	time.Sleep(between(e.random, 2*e.session, 4*e.session))
	before := e.newestImage()
	n.impair(func(i *impairment) { i.paused = false })
	end()
	time.Sleep(2 * e.session)
	images, _ := e.model.imagesFrom(before.Index)
	for _, after := range slices.Backward(images) {
		e.expectNoFailover(n, before, after)
		before = after
	}
	e.reach(controllerWoken, 1)
}

// expectNoFailover compares two consecutive images. Only a reassignment, a preferred election or the disabling of
// tiered storage may change a leader.
func (e *episode) expectNoFailover(woken *node, before, after *image.Image) {
	for _, was := range before.Brokers {
		if was.ID == woken.brokerID() || was.Fenced || was.Unhealthy() {
			continue
		}
		if now, alive := after.Alive(was.ID); !alive || now.Unhealthy() {
			e.failf("broker %d is healthy, but is fenced or marked unhealthy at index %d, after %v has woken up", was.ID,
				after.Index, woken)
		}
		for _, p := range placedIn(before) {
			now, exists := after.PartitionByID(p.id)
			if exists && p.Leader == was.ID && now.Leader != was.ID && !p.Moving() && slices.Equal(p.Replicas, now.Replicas) &&
				now.Leader != now.Replicas[0] && slices.Contains(now.ISR, was.ID) &&
				!e.excuse("disabling-handover", mayHandOver(before, p)) {
				e.failf("%v gets leader %d at index %d, after %v has woken up", p, now.Leader, after.Index, woken)
			}
		}
	}
}

// mayHandOver reports whether a partition's tiered storage is being disabled while all replicas are in sync. A leader
// that lacks old records then passes the leadership to a replica that has them.
func mayHandOver(img *image.Image, p placed) bool {
	topic, found := img.TopicByID(p.id.ID)
	return found && !settings.IsTiered(topic.Configs) && p.Tier != nil && p.Tier.Segments > 0 &&
		len(p.ISR) == len(p.Replicas)
}
