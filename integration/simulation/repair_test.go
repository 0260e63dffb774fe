package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// destroy runs a fault that destroys replicas of one node, and waits until the cluster has repaired them. It starts
// only while all replicas are in sync. harm leaves the node started.
func (e *episode) destroy(among []*node, harm func(n *node)) {
	if len(among) == 0 || !e.maintain() {
		return
	}
	n := e.victim(among)
	if n == nil || !e.soon(func() bool { return n.serving() != nil && e.replicated() == nil }) || !e.claim(diskOf{n}) {
		return
	}
	begun, before := time.Now(), e.newestImage()
	defer e.afflict(diskFailed, n, nil)()
	e.noteLoss(lostDisk, n)
	harm(n)
	e.awaitReturn(n)
	// An operator must elect a leader where the lost replica was the only one, or another fault may have made it that.
	e.repair(n, func(p placement) bool {
		was, existed := before.Partition(p.name)
		return !existed || !was.CanSpare(n.brokerID()) ||
			slices.ContainsFunc(e.conditions(), func(c condition) bool {
				own := c.node == n && (c.kind == diskFailed || c.kind == nodeDown)
				return !own && c.kind != bucketAway && c.kind != clockStepped &&
					(c.until.IsZero() || c.until.After(begun.Add(-e.session)))
			})
	})
}

// repair waits until all replicas are in sync, and the node is registered. Partitions that have no leader in a calm
// cluster get an unclean election, if they may need one.
func (e *episode) repair(n *node, mayNeedElection func(placement) bool) {
	e.persistDespite(n, "the lost replicas are repaired", func() error {
		since, calm := e.calmExceptFor(n)
		if calm && time.Since(since) > 3*e.session {
			e.electUnclean(mayNeedElection)
		}
		return e.replicated()
	})
}

// replicated returns an error unless each partition has a leader and all its replicas in sync, except those that a
// reassignment adds.
func (s *simulation) replicated() error {
	for _, p := range s.placements() {
		if p.Leader == kafka.NoBroker || slices.ContainsFunc(p.Original(), func(id kafka.BrokerID) bool {
			return !slices.Contains(p.ISR, id)
		}) {
			return fmt.Errorf("%v has leader %d, ISR %v and replicas %v", p.name, p.Leader, p.ISR, p.Replicas)
		}
	}
	return nil
}

// spareReplicas returns the directories of a node's replicas whose partitions have another replica in sync.
func (e *episode) spareReplicas(n *node) (directories []string) {
	for _, p := range e.placements() {
		for _, parent := range e.logDirectories() {
			directory := fmt.Sprint(parent, "/", p.name.Topic, "-", p.name.Partition)
			if _, err := n.files().Stat(directory); err == nil && p.CanSpare(n.brokerID()) {
				directories = append(directories, directory)
			}
		}
	}
	return directories
}
