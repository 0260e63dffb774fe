//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// How soon a lost broker must have been replaced. With longSession, no session has expired by then.
const (
	deadTimeout   = 900 * time.Millisecond
	silentTimeout = 3500 * time.Millisecond
	lateTimeout   = 15 * time.Second // the guarantee, if the loss cannot be detected early
)

// timedLoss kills a broker of a calm cluster or cuts its power, and checks that early failover replaces it in time.
func timedLoss(e *episode) {
	n := e.victim(e.brokers())
	if n == nil || !e.maintain() {
		return
	}
	settled := e.soon(e.isSettled) && e.canSpare(n)
	early := e.isImpatient()
	before, conditions := e.newestImage(), len(e.conditions())
	timeout, path := deadTimeout, deadReplacedInTime
	if e.has("long-session") && e.random.IntN(3) > 0 {
		timeout, path = silentTimeout, silentReplacedInTime
		early = early && hasReporter(before, n.brokerID())
		e.cutPower(n)
	} else {
		early = early && !e.wasDownLately(n)
		e.crash(machine.LoseNothing, n)
	}
	time.Sleep(timeout)
	alone := func() bool { return settled && len(e.conditions()) == conditions+1 }
	replaced, err := e.replacedSince(before, n)
	if !early { // then its session must expire, perhaps at a new controller
		timeout += lateTimeout + e.session
		_ = holdsWithin(lateTimeout+e.session, func() error { // the result is in err
			_, err = e.replacedSince(before, n)
			if alone() {
				return err
			}
			return nil
		})
	} else if alone() {
		e.reach(path, replaced)
	}
	if err != nil && !e.excuse("failover-not-timed", !alone()) {
		e.failf("%v, %v after it was lost", err, timeout)
	}
	e.release(maintenance)
	e.last(n)
	n.start()
}

// replacedSince counts the partitions that a node has led with a successor, or returns an error if it still does so.
func (s *simulation) replacedSince(before *image.Image, n *node) (replaced int, err error) {
	after := s.newestImage()
	for _, p := range placedIn(before) {
		now, exists := after.PartitionByID(p.id)
		if !exists || p.Leader != n.brokerID() || !hasSuccessor(before, p.Partition) {
			continue
		}
		if now.Leader == p.Leader && hasSuccessor(after, now) {
			return 0, fmt.Errorf("%v still leads %v", n, p)
		}
		replaced++
	}
	return replaced, nil
}

// isSettled reports whether no fault has been in force for a while, and all brokers are healthy.
func (s *simulation) isSettled() bool {
	since, calm := s.calmSince()
	return calm && time.Since(since) > max(s.session, 3*time.Second) &&
		!slices.ContainsFunc(s.newestImage().Brokers, func(b *image.Broker) bool { return b.Fenced || b.Unhealthy() })
}

// isImpatient reports whether there cannot have been enough false alarms to lengthen the waits of a detector.
func (s *simulation) isImpatient() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reached[falseAlarmNoticed] < 2 && s.reached[earlyElection] < 2
}

// wasDownLately reports whether connections from before a power loss may still look open, until TCP's keep-alive.
func (s *simulation) wasDownLately(n *node) bool {
	return slices.ContainsFunc(s.conditions(), func(c condition) bool {
		return c.kind == nodeDown && c.node == n && time.Since(c.until) < 20*time.Second
	})
}

func hasSuccessor(img *image.Image, p *image.Partition) bool {
	return slices.ContainsFunc(p.ISR, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return id != p.Leader && alive && !broker.Unhealthy() && !broker.Stopping
	})
}

// hasReporter reports whether a broker has an in-sync follower other than the controller.
func hasReporter(img *image.Image, lost kafka.BrokerID) bool {
	return slices.ContainsFunc(placedIn(img), func(p placed) bool {
		return p.Leader == lost &&
			slices.ContainsFunc(p.ISR, func(id kafka.BrokerID) bool { return id != lost && id != img.Controller })
	})
}
