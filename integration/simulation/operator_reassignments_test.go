//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

// reassigner is an operator who reassigns partitions, cancels reassignments and drains brokers.
type reassigner struct {
	accepted map[incarnation]acceptedMove // the last one
	// unanswered has the targets of requests without a response, which may take effect at any later time. nil is a
	// cancellation.
	unanswered map[kafka.TopicPartition][][]kafka.BrokerID
}

type acceptedMove struct {
	target     []kafka.BrokerID
	recoveries int64 // before the request
}

// recoveries counts the restores and quorum recoveries, which assign replicas.
func (s *simulation) recoveries() int64 {
	return s.faults.setbacks.Load() + s.faults.quorumRecoveries.Load()
}

// incarnation is a partition until its topic is deleted. An undo assigns new replicas.
type incarnation struct {
	kafka.TopicIDPartition
	firstEpoch kafka.LeaderEpoch
}

func (p placement) incarnation() incarnation { return incarnation{p.id(), p.topic.FirstEpoch} }

func reassignments(a *actor) {
	r := &reassigner{map[incarnation]acceptedMove{}, map[kafka.TopicPartition][][]kafka.BrokerID{}}
	interval := oneOf(a.random, time.Second, 3*time.Second, 10*time.Second)
	a.work(func(a *actor) {
		for time.Sleep(upTo(a.random, interval)); a.operating(); time.Sleep(upTo(a.random, interval)) {
			r.step(a)
		}
	})
	a.on(settling, r.check)
}

func (p placement) id() kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: p.topic.ID, Partition: p.name.Partition}
}

func (r *reassigner) step(a *actor) {
	all := a.placements()
	if len(all) == 0 {
		return
	}
	var ids []kafka.BrokerID
	for _, n := range a.brokers() {
		ids = append(ids, n.brokerID())
	}
	a.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	if a.random.IntN(8) == 0 {
		r.drain(a, all, ids[0], ids[1:])
		return
	}
	p := oneOf(a.random, all...)
	count := len(p.Target())
	if count > 1 && !p.topic.Internal {
		count = max(2, count+oneOf(a.random, -1, 0, 0, 0, 1))
	}
	if r.reassign(a, p, ids[:min(count, len(ids))]) && a.random.IntN(3) == 0 {
		time.Sleep(upTo(a.random, oneOf(a.random, 10*time.Millisecond, a.session)))
		r.reassign(a, p, nil)
	}
}

// drain gives the replicas of a broker to others that have none of the partition.
func (r *reassigner) drain(a *actor, all []placement, drained kafka.BrokerID, others []kafka.BrokerID) {
	for _, p := range all {
		target := slices.Clone(p.Target())
		from := slices.Index(target, drained)
		to := slices.IndexFunc(others, func(id kafka.BrokerID) bool { return !slices.Contains(target, id) })
		if from < 0 || to < 0 {
			continue
		}
		target[from] = others[to]
		if !a.operating() || !r.reassign(a, p, target) {
			return
		}
	}
}

// reassign sends one request, which without a target is a cancellation. It reports whether that was accepted.
func (r *reassigner) reassign(a *actor, p placement, target []kafka.BrokerID) bool {
	if a.isClaimed(onlyFault) { // it could leave the damaged replica as the last one
		return false
	}
	wanted := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.name.Partition}
	for _, id := range target {
		wanted.Replicas = append(wanted.Replicas, int32(id))
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = a.operatorTimeoutMs()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: p.name.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{wanted},
	}}
	recoveries := a.recoveries()
	response, err := operate[*kmsg.AlterPartitionAssignmentsResponse](a, request)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
	a.tracef("reassigns %v from %v to %v: %v", p.name, p.Replicas, target, err)
	switch {
	case err == nil && target == nil:
		a.reach("a reassignment was cancelled", 1)
		delete(r.accepted, p.incarnation())
	case err == nil:
		r.accepted[p.incarnation()] = acceptedMove{target, recoveries}
	case !errors.Is(err, kerr.NoReassignmentInProgress) && !errors.Is(err, kerr.InvalidReplicaAssignment):
		r.unanswered[p.name] = append(r.unanswered[p.name], target)
	}
	return err == nil
}

// check expects that all reassignments end at their targets, and that each broker keeps its replicas and no others.
func (r *reassigner) check(a *actor) {
	a.within(5*time.Minute, "all reassignments end", func() error {
		for _, p := range a.placements() {
			if p.Moving() {
				return fmt.Errorf("%v has replicas %v and ISR %v, and adds %v", p.name, p.Replicas, p.ISR, p.Adding)
			}
		}
		return nil
	})
	for _, p := range a.placements() {
		move, moved := r.accepted[p.incarnation()]
		if !moved || isOn(p.Replicas, move.target) || a.excuse("moved-by-recovery", a.recoveries() != move.recoveries) {
			continue
		}
		states := a.statesOf(p.id())
		if !slices.ContainsFunc(states, func(s *image.Partition) bool { return isOn(s.Target(), move.target) }) {
			a.failf("%v was reassigned to %v, which the metadata never had as its target", p.name, move.target)
		}
		if !a.excuse("unanswered-reassignment", r.mayBeOn(p, states)) && !a.excuse("rebalanced", a.has("rebalance")) &&
			!a.excuse("moved-off-failed-disk", a.leftFailedDisks(p.Replicas, move.target)) {
			a.failf("%v was reassigned to %v, and is on %v", p.name, move.target, p.Replicas)
		}
	}
	a.expectAssignedDirectories()
}

// leftFailedDisks reports whether replicas lack only those brokers of a target on which a disk has failed, and whether
// the target has such a broker. It may have got its replica back, in another position.
func (a *actor) leftFailedDisks(replicas, target []kafka.BrokerID) bool {
	failed := func(id kafka.BrokerID) bool {
		return slices.ContainsFunc(a.conditions(), func(c condition) bool {
			return c.kind == diskFailed && c.node != nil && c.node.brokerID() == id
		})
	}
	return slices.ContainsFunc(target, failed) &&
		!slices.ContainsFunc(target, func(id kafka.BrokerID) bool { return !slices.Contains(replicas, id) && !failed(id) })
}

// isOn reports whether replicas are a target. The controller adds replicas to a partition that has too few, and if it
// has only one, may prefer a new one as the leader.
func isOn(replicas, target []kafka.BrokerID) bool {
	return len(target) == 1 && slices.Contains(replicas, target[0]) ||
		slices.Equal(replicas[:min(len(target), len(replicas))], target)
}

// mayBeOn reports whether a request without a response leads to the replicas that a partition has.
func (r *reassigner) mayBeOn(p placement, states []*image.Partition) bool {
	cancelled := func(s *image.Partition) bool {
		return s.Moving() &&
			!slices.ContainsFunc(s.Original(), func(id kafka.BrokerID) bool { return !slices.Contains(p.Replicas, id) })
	}
	return slices.ContainsFunc(r.unanswered[p.name], func(target []kafka.BrokerID) bool {
		return target != nil && isOn(p.Replicas, target) || target == nil && slices.ContainsFunc(states, cancelled)
	})
}

// statesOf returns a partition as each image since the start or the last disaster has it.
func (s *simulation) statesOf(id kafka.TopicIDPartition) (states []*image.Partition) {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, img := range s.model.applied {
		if p, found := img.PartitionByID(id); found {
			states = append(states, p)
		}
	}
	return states
}

// expectAssignedDirectories waits until each broker has one directory for each of its replicas, and no other.
func (a *actor) expectAssignedDirectories() {
	a.within(a.afterCleanup(2*time.Minute), "the brokers keep exactly their replicas", func() error {
		all := a.placements()
		for _, n := range a.brokers() {
			var assigned []string
			for _, p := range all {
				if slices.Contains(p.Replicas, n.brokerID()) {
					assigned = append(assigned, fmt.Sprint(p.name.Topic, "-", p.name.Partition))
				}
			}
			slices.Sort(assigned)
			if found := a.replicaDirectories(n); !slices.Equal(found, assigned) {
				return fmt.Errorf("%v has %v, and is assigned %v", n, found, assigned)
			}
		}
		return nil
	})
}

// replicaDirectories lists what a broker has in its log directories, except what it had a reason to set aside.
func (a *actor) replicaDirectories(n *node) (names []string) {
	files := n.files()
	for _, directory := range a.logDirectories() {
		listed, err := files.List(directory)
		a.must("list "+directory, err)
		for _, name := range listed {
			info, err := files.Stat(path.Join(directory, name))
			if err != nil || !info.IsDir() {
				continue
			}
			// The topic may have been deleted while the broker was away, or a power loss has interrupted its creation.
			deleted := strings.HasPrefix(name, temporaryPrefix) || strings.HasPrefix(name, undonePrefix) ||
				strings.HasPrefix(name, linkedPrefix)
			outdated := a.has("lost-log-directory") // the copy that a move had left behind
			excused := strings.HasSuffix(name, "-stray") && (deleted || outdated ||
				a.faults.replicasMoved.Load() || !hasRecords(files, path.Join(directory, name)))
			if !a.excuse("stray-directory", excused) && !a.mayHoldLostRecords(name) {
				names = append(names, name)
			}
		}
	}
	return slices.Sorted(slices.Values(names))
}

// mayHoldLostRecords reports whether a directory has lost records of a partition that was allowed to lose some.
func (s *simulation) mayHoldLostRecords(name string) bool {
	if !strings.HasSuffix(name, "-lost-damaged") {
		return false
	}
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return slices.ContainsFunc(s.model.histories, func(h *history) bool {
		return s.excuse("lost-records-directory", strings.HasPrefix(name, h.name.String()+".") && len(h.losses) > 0)
	})
}

func hasRecords(files vfs.FS, directory string) bool {
	names, _ := files.List(directory)
	return slices.ContainsFunc(names, func(name string) bool {
		info, err := files.Stat(path.Join(directory, name))
		return err == nil && strings.HasSuffix(name, ".log") && info.Size() > 0
	})
}
