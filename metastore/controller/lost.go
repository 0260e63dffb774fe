package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A running broker can lose a replica, if its disk was replaced or the log is corrupt. The replica is then removed from
// the ISR and the eligible replicas, and the broker copies it again from the leader.

// Replace returns changes that reassign replicas from a lost log directory to another directory on the same broker. It
// skips leaderless partitions, whose only copy may be in the lost directory. Apply the changes from Follow first,
// because in-sync replicas are skipped too.
func Replace(img *image.Image, only ...kafka.TopicIDPartition) []command.PartitionChange {
	var changes []command.PartitionChange
	directories := newDirectories(img)
	for _, p := range among(img, only) {
		lost := replaceable(img, p.Partition)
		if lost == kafka.NoBroker {
			continue
		}
		change := keep(without(p.Partition, lost))
		change.Partition = p.ID
		change.Witnesses, change.Directories = besides(p.Witnesses, lost), directories.renew(p.Partition, lost)
		changes = append(changes, change)
	}
	return changes
}

// replaceable returns a running, out-of-sync follower whose log directory for p is offline. It returns kafka.NoBroker
// if there is none, or if p has no leader.
func replaceable(img *image.Image, p *image.Partition) kafka.BrokerID {
	if p.Leader == kafka.NoBroker || len(p.ISR) == len(p.Replicas) {
		return kafka.NoBroker
	}
	for _, id := range p.Replicas {
		if serves, stays := standing(img, p, id); stays && !serves && !slices.Contains(p.ISR, id) {
			return id
		}
	}
	return kafka.NoBroker
}

// resign returns the change that takes broker, which cannot use its log, out of a partition's ISR and eligible
// replicas. If the partition has a leader, the change bumps the leader epoch even if broker is in neither set, so that
// the leader forgets the replica's progress. resign fails for the last in-sync or eligible replica, whose log may yet
// be repaired.
func resign(img *image.Image, broker kafka.BrokerID, tp kafka.TopicIDPartition) (command.PartitionChange, error) {
	p, found := img.PartitionByID(tp)
	if found && p.Leader != kafka.NoBroker && !p.CountsOn(broker) && slices.Contains(p.Replicas, broker) {
		change := keep(p)
		change.Partition, change.LeaderEpoch, change.Witnesses = tp, p.Epoch+1, besides(p.Witnesses, broker)
		return change, nil
	}
	if !found || !p.CanSpare(broker) {
		return command.PartitionChange{}, fmt.Errorf("broker %d is not one of several in-sync or eligible replicas of %s: %w",
			broker, tp, kafka.InvalidRequest)
	}
	left := without(p, broker)
	s := situation{Image: img, doubtful: kafka.NoBroker}
	change, changed := s.decide(left)
	if !changed {
		change = keep(left)
	}
	change.Partition, change.LeaderEpoch = tp, p.Epoch+1
	change.Witnesses = besides(union(p.Witnesses, p.ISR, p.Eligible), broker)
	return change, nil
}

// strands reports whether a replicated partition is left without a leader if its log on broker is offline: it already
// has none, or broker is the leader and the only in-sync or eligible replica. It returns false if the whole log
// directory is offline.
func strands(p *image.Partition, broker *image.Broker) bool {
	return len(p.Replicas) > 1 && slices.Contains(p.Replicas, broker.ID) && broker.Serves(p.Directory(broker.ID)) &&
		(p.Leader == kafka.NoBroker || p.Leader == broker.ID && !p.CanSpare(broker.ID))
}

// stepDown returns the change that leaves a partition without a leader, because the log of its last in-sync replica is
// offline. That replica becomes a witness, so it can be elected again once it reports its log end.
func stepDown(p *image.Partition, tp kafka.TopicIDPartition) (command.PartitionChange, error) {
	if p.Leader == kafka.NoBroker {
		return command.PartitionChange{}, fmt.Errorf("%s has no leader from which its offline log could be re-replicated: %w",
			tp, kafka.LeaderNotAvailable)
	}
	return command.PartitionChange{
		Partition: tp, PartitionEpoch: p.PartitionEpoch, Leader: kafka.NoBroker, LeaderEpoch: p.Epoch + 1,
		Witnesses: union(p.Witnesses, p.ISR),
	}, nil
}

// steppedDown reports whether a replica is in the state that stepDown leaves: the only witness, but neither in sync nor
// eligible.
func steppedDown(p *image.Partition, id kafka.BrokerID) bool {
	return !p.CountsOn(id) && slices.Equal(p.Witnesses, []kafka.BrokerID{id})
}

// without returns a copy of p in which replica is neither in sync nor eligible.
func without(p *image.Partition, replica kafka.BrokerID) *image.Partition {
	left := *p
	left.ISR, left.Eligible = besides(p.ISR, replica), besides(p.Eligible, replica)
	return &left
}

func besides(replicas []kafka.BrokerID, one kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(replicas), func(id kafka.BrokerID) bool { return id == one })
}

// union returns the replicas of all sets, sorted and without duplicates.
func union(sets ...[]kafka.BrokerID) []kafka.BrokerID {
	all := slices.Concat(sets...)
	slices.Sort(all)
	return slices.Compact(all)
}
