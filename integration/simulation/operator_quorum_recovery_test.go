//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// quorumRecovery loses all voters but the controller for good, and follows the steps of
// docs/guides/disaster-recovery.md. The controller has every committed change of the metadata, so only records can be
// lost.
func quorumRecovery(e *episode) {
	if len(e.voters()) < 3 || !e.maintain() || !e.claimCalmCluster() {
		return
	}
	survivor := e.nodeOf(e.newestImage().Controller)
	lost := slices.DeleteFunc(e.voters(), func(n *node) bool { return n == survivor })
	options := firn.RecoverOptions{Execute: true}
	e.faults.replicasMoved.Store(true)
	defer e.afflict(diskFailed, survivor, nil)()
	e.noteLoss(lostDisk, lost...)
	e.cutPower(lost...)
	for _, n := range lost {
		options.Lost = append(options.Lost, n.brokerID())
		n.wipe()
	}
	time.Sleep(upTo(e.random, 2*e.session))
	left := slices.DeleteFunc(e.nodes(), func(n *node) bool { return slices.Contains(lost, n) })
	e.crash(machine.LoseNothing, left...)
	e.observer.forget()
	report := e.recoverOn(survivor, options)
	e.faults.quorumRecoveries.Add(1)
	for _, moved := range report.Moved {
		e.allowUnclean(moved.Topic, moved.Partition, time.Minute)
	}
	for _, behind := range report.Behind {
		e.allowUnclean(behind.Topic, behind.Partition, time.Minute)
	}
	e.noteLeftovers(func(kafka.TopicID) bool { return false }) // the survivor knows every topic
	e.allowGaps()
	e.reach("the quorum was recovered", 1)
	for _, n := range left {
		n.start()
	}
	e.pause()
	for _, n := range lost {
		n.start()
	}
	e.awaitReturn(e.nodes()...)
	e.awaitAllVoters(survivor)
	e.repair(survivor, func(placement) bool { return true })
}

func (e *episode) awaitAllVoters(survivor *node) {
	e.persistDespite(survivor, "all voters vote again", func() error {
		votes, err := e.votes()
		if err == nil && len(votes) != len(e.voters()) {
			return fmt.Errorf("the voters are %v", slices.Sorted(maps.Keys(votes)))
		}
		return err
	})
}

// claimCalmCluster waits until no fault has been in force for a while, and then claims all nodes and disks.
func (e *episode) claimCalmCluster() bool {
	var things []any
	for _, n := range e.nodes() {
		things = append(things, n, diskOf{n})
	}
	return holdsWithin(60*e.session, func() error {
		since, calm := e.calmSince()
		if calm && time.Since(since) > 3*e.session && e.newestImage().Controller != kafka.NoBroker && e.claim(things...) {
			return nil
		}
		return errors.New("other faults are in force")
	}) == nil
}

func (e *episode) recoverOn(n *node, options firn.RecoverOptions) *firn.RecoverReport {
	config, err := n.config()
	e.must("load the configuration of "+n.host(), err)
	p := &process{owner: n, bucket: objectstoretest.NewFaulty(e.bucket, nil)}
	report, err := firn.Recover(e.ended, config, p.dependencies(nil), options)
	e.must("recover the quorum on "+n.host(), err)
	for _, t := range e.sharedTopics() {
		if e.excuse("tiered-again", strings.Contains(strings.Join(report.Warnings, " "), "disabled for topic "+t.name+".")) {
			e.alterations.begin(t.name, []string{"remote.storage.enable=true"})
		}
	}
	e.tracef("recovered on %v: %d partitions moved, %d behind", n, len(report.Moved), len(report.Behind))
	return report
}
