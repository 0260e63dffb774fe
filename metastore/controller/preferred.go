package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// maxBalanced limits the leader changes in one round of Balance, as in Kafka, because clients must rediscover each
// leader that moves.
const maxBalanced = 1000

// ElectPreferred returns changes that make the preferred replica the leader of each partition in wanted. It skips a
// partition that has no leader, or whose preferred replica already leads or cannot lead.
func (Placement) ElectPreferred(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
	s := &situation{Image: img, doubtful: kafka.NoBroker}
	var changes []command.PartitionChange
	for _, tp := range wanted {
		if p, found := img.PartitionByID(tp); found && s.canPrefer(p) {
			changes = append(changes, s.prefer(tp, p))
		}
	}
	return changes
}

// Balance is ElectPreferred for all partitions, with at most maxBalanced changes. It skips the corrupt replicas, which
// would fail reads until they have handed the leadership over again.
func Balance(img *image.Image, sessions *Sessions, corrupt map[Replica]bool) []command.PartitionChange {
	s := &situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	var changes []command.PartitionChange
	for topic := range img.Topics() {
		for i, p := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			if len(changes) < maxBalanced && s.canPrefer(p) && !corrupt[Replica{tp, p.Replicas[0]}] {
				changes = append(changes, s.prefer(tp, p))
			}
		}
	}
	return changes
}

// canPrefer reports whether a partition is led by a replica other than its preferred one, and the preferred replica is
// in sync, online, healthy and not shutting down.
func (s *situation) canPrefer(p *image.Partition) bool {
	if p.Leader == kafka.NoBroker || p.Leader == p.Replicas[0] || !slices.Contains(p.ISR, p.Replicas[0]) {
		return false
	}
	serves, stays := standing(s.Image, p, p.Replicas[0])
	return serves && stays && !isUnhealthy(s.Image, p.Replicas[0])
}

func (s *situation) prefer(tp kafka.TopicIDPartition, p *image.Partition) command.PartitionChange {
	return s.transfer(tp, p, p.Replicas[0])
}

// HandOver returns a change that makes the first healthy in-sync replica in successors the leader. It returns false if
// there is no such replica, if the partition is unknown or has no leader, or if epoch is not the current leader epoch.
func HandOver(img *image.Image, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, successors []kafka.BrokerID) (
	command.PartitionChange, bool,
) {
	p, found := img.PartitionByID(tp)
	if !found || p.Epoch != epoch || p.Leader == kafka.NoBroker {
		return command.PartitionChange{}, false
	}
	_, staying := able(img, p, common(successors, p.ISR))
	if staying = healthy(img, staying); len(staying) == 0 {
		return command.PartitionChange{}, false
	}
	s := &situation{Image: img, doubtful: kafka.NoBroker}
	return s.transfer(tp, p, staying[0]), true
}

func (s *situation) transfer(tp kafka.TopicIDPartition, p *image.Partition, to kafka.BrokerID) command.PartitionChange {
	change := keep(p)
	change.Partition, change.Leader, change.LeaderEpoch = tp, to, p.Epoch+1
	change.Witnesses = s.witnesses(p)
	return change
}
