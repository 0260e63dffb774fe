//go:build integration

package simulation

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	product "github.com/firnlog/firn/node"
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
	if len(e.noteLoss(lostDisk, n)) == 0 {
		return
	}
	defer e.afflict(diskFailed, n, nil)()
	if e.strict {
		defer e.noteRepair(n) // also of the replicas that harm has spared
	}
	harm(n)
	e.awaitReturn(n)
	// An operator must act where the lost replica was the only one, or a reassignment or fault may have made it that.
	e.repair(n, func(p placement) bool {
		was, existed := before.Partition(p.name)
		return !existed || !was.CanSpare(n.brokerID()) ||
			(p.Leader == n.brokerID() || slices.Contains(p.Witnesses, n.brokerID())) && e.has("reassignments") ||
			slices.ContainsFunc(e.conditions(), func(c condition) bool {
				own := c.node == n && (c.kind == diskFailed || c.kind == nodeDown)
				return !own && c.kind != bucketAway && c.kind != clockStepped &&
					(c.until.IsZero() || c.until.After(begun.Add(-e.session)))
			})
	})
}

// repair waits until all replicas are in sync, and the node is registered. In a calm cluster, partitions that may need
// an operator get their files back if the leader lacks them, and in a loss seed an unclean election if they have none.
func (e *episode) repair(n *node, mayNeedOperator func(placement) bool) {
	e.persistDespite(n, "the lost replicas are repaired", func() error {
		since, calm := e.calmExceptFor(n)
		if calm && time.Since(since) > 3*e.session {
			if !e.strict {
				e.electUnclean(mayNeedOperator)
			}
			e.putBack(n, mayNeedOperator)
		}
		if e.unrepaired != nil {
			if err := e.unrepaired(); err != nil {
				return err
			}
		}
		if damaged := e.damagedLeaders(n); len(damaged) > 0 {
			return fmt.Errorf("%v leads %v with a damaged log", n, damaged[0].name)
		}
		if err := e.replicated(); err != nil {
			return err
		}
		return e.online(n)
	})
}

// online fails if a replica that this episode has damaged is offline. While the quorum has no leader, the metadata may
// still list it as in sync.
func (e *episode) online(n *node) error {
	serving := n.serving()
	for _, p := range e.placements() {
		if serving == nil || e.backups[p.name.String()] == nil || !slices.Contains(p.Replicas, n.brokerID()) {
			continue
		}
		r, found := product.Inspect(serving).Replica(kafka.TopicIDPartition{ID: p.topic.ID, Partition: p.name.Partition})
		if !found || r.Err != nil {
			return fmt.Errorf("%v is offline on %v", p.name, n)
		}
	}
	return nil
}

// keepBackup tells the model of the damage to a replica's directory, and registers how an operator would undo it.
func (e *episode) keepBackup(n *node, directory string, restore func()) {
	e.noteCorruption(n, path.Base(directory))
	if e.backups == nil {
		e.backups = map[string]func(){}
	}
	e.backups[path.Base(directory)] = restore
}

// damagedLeaders returns the partitions that a node leads with a log that this episode has damaged.
func (e *episode) damagedLeaders(n *node) []placement {
	serving := n.serving()
	return slices.DeleteFunc(e.placements(), func(p placement) bool {
		if serving == nil || p.Leader != n.brokerID() || e.backups[p.name.String()] == nil {
			return true
		}
		r, found := product.Inspect(serving).Replica(kafka.TopicIDPartition{ID: p.topic.ID, Partition: p.name.Partition})
		return !found || r.Err == nil &&
			!slices.ContainsFunc(r.Segments(), func(s storage.SegmentInfo) bool { return s.Damaged })
	})
}

// putBack does what docs/guides/troubleshooting.md says about a last in-sync replica that leads with a damaged
// log: it stops the node, restores the files, and starts the node.
func (e *episode) putBack(n *node, wanted func(placement) bool) {
	last := slices.DeleteFunc(e.damagedLeaders(n), func(p placement) bool {
		return p.CanSpare(n.brokerID()) || !wanted(p)
	})
	if len(last) == 0 {
		return
	}
	e.shutDown(n)
	for _, p := range last {
		e.tracef("the files of %v on %v are put back", p.name, n)
		e.backups[p.name.String()]()
		delete(e.backups, p.name.String())
	}
	n.start()
	e.awaitReturn(n)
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
