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
)

// reassigner is an operator who reassigns partitions, cancels reassignments and drains brokers.
type reassigner struct {
	targets map[incarnation][]kafka.BrokerID // of the last accepted request
	// unsure has the partitions of requests without a response. Those may take effect at any later time.
	unsure map[kafka.TopicIDPartition]bool
}

// incarnation is a partition until its topic is deleted. An undo assigns new replicas.
type incarnation struct {
	kafka.TopicIDPartition
	firstEpoch kafka.LeaderEpoch
}

func (p placement) incarnation() incarnation { return incarnation{p.id(), p.topic.FirstEpoch} }

func reassignments(a *actor) {
	r := &reassigner{map[incarnation][]kafka.BrokerID{}, map[kafka.TopicIDPartition]bool{}}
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
		if target[from] = others[to]; !a.operating() || !r.reassign(a, p, target) {
			return
		}
	}
}

// reassign sends one request, which without a target is a cancellation. It reports whether that was accepted.
func (r *reassigner) reassign(a *actor, p placement, target []kafka.BrokerID) bool {
	wanted := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.name.Partition}
	for _, id := range target {
		wanted.Replicas = append(wanted.Replicas, int32(id))
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = a.operatorTimeoutMs()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: p.name.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{wanted},
	}}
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
		delete(r.targets, p.incarnation())
	case err == nil:
		r.targets[p.incarnation()] = target
	case !errors.Is(err, kerr.NoReassignmentInProgress) && !errors.Is(err, kerr.InvalidReplicaAssignment):
		r.unsure[p.id()] = true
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
	othersMove := a.faults.replicasMoved.Load() ||
		slices.ContainsFunc(a.settings, func(setting string) bool { return strings.HasPrefix(setting, "firn.rebalance") })
	for _, p := range a.placements() {
		// The controller adds replicas to an internal topic that was created while a broker was away.
		target, moved := r.targets[p.incarnation()]
		reached := slices.Equal(p.Replicas[:min(len(target), len(p.Replicas))], target)
		if moved && !reached && !a.excuse("unanswered-reassignment", r.unsure[p.id()]) &&
			!a.excuse("moved-by-cluster", othersMove) {
			a.failf("%v was reassigned to %v, and is on %v", p.name, target, p.Replicas)
		}
	}
	a.expectAssignedDirectories()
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
