package controller

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// After a power cut a broker may lack what it has acknowledged. Who cannot prove that its logs are whole leaves the
// in-sync and the eligible replicas. If nobody is left there, those decide who have been there when a leader was last
// heard from, the witnesses: once all of them are back, the one that has most leads.

// whole tells whether a broker that is registered has all that it had when it was registered before.
func whole(before *image.Broker, r *Registration) bool {
	switch {
	case before == nil:
		return false
	case r.Incarnation == before.Incarnation, r.LeftIn == before.Epoch:
		return true // it has not ended, or in order
	case !r.Boot.IsZero() && r.Boot == before.Boot:
		return true // killed: the operating system still has what was written
	}
	return r.Flush == command.FlushAlways && before.Flush == image.Flush(command.FlushAlways)
}

// withdraw gives a partition without a replica that may have lost something. What is left may be nobody.
func (s *situation) withdraw(p *image.Partition) *image.Partition {
	if s.doubtful == kafka.NoBroker || len(p.Replicas) == 1 || !p.CountsOn(s.doubtful) ||
		slices.Equal(s.witnesses(p), []kafka.BrokerID{s.doubtful}) {
		return p
	}
	return without(p, s.doubtful)
}

// witnesses are the replicas of which one has everything that is committed, whatever the others have lost.
func (s *situation) witnesses(p *image.Partition) []kafka.BrokerID {
	switch {
	case len(p.Witnesses) > 0 && p.Leader == kafka.NoBroker:
		return p.Witnesses
	case len(p.Witnesses) > 0 && !s.sessions.heardSince(p.Leader, p.Unheard): // it may have led, or never learnt of it
		return union(p.Witnesses, p.ISR, p.Eligible)
	case s.waitsForDisk(p):
		return []kafka.BrokerID{p.Leader}
	}
	return union(p.ISR, p.Eligible)
}

// waitsForDisk tells whether the leader of a partition acknowledges only what is on its disk: all that are in sync are
// in one place, which may lose power as a whole.
func (s *situation) waitsForDisk(p *image.Partition) bool {
	leader, known := s.Broker(p.Leader)
	if !known || command.Flush(leader.Flush) == command.FlushNever {
		return false
	}
	return !slices.ContainsFunc(p.ISR, func(id kafka.BrokerID) bool {
		other, known := s.Broker(id)
		return id != leader.ID && (!known || leader.Rack == nil || other.Rack == nil || *other.Rack != *leader.Rack)
	})
}

// LogEnd is what a witness has of a partition.
type LogEnd struct {
	Partition kafka.TopicIDPartition
	Epoch     kafka.LeaderEpoch // of the last record, −1 without one
	Offset    int64             // behind it
}

// Testimonies are what witnesses have said, by partition and broker. They count as long as the broker is registered as
// it was then, and nobody has led since.
type Testimonies map[kafka.TopicIDPartition]map[kafka.BrokerID]testimony

type testimony struct {
	LogEnd
	brokerEpoch int64
	leaderEpoch kafka.LeaderEpoch // of the partition
}

// Take notes what a broker says, and forgets partitions that are led.
func (t Testimonies) Take(img *image.Image, broker kafka.BrokerID, epoch int64, ends []LogEnd) {
	for _, end := range ends {
		p, found := img.PartitionByID(end.Partition)
		if !found {
			continue
		}
		if t[end.Partition] == nil {
			t[end.Partition] = map[kafka.BrokerID]testimony{}
		}
		t[end.Partition][broker] = testimony{LogEnd: end, brokerEpoch: epoch, leaderEpoch: p.Epoch}
	}
	for tp := range t {
		if p, found := img.PartitionByID(tp); !found || p.Leader != kafka.NoBroker {
			delete(t, tp)
		}
	}
}

// Testifies tells whether the controller has to know what a broker has of a partition.
func Testifies(p *image.Partition, broker kafka.BrokerID) bool {
	return p.Leader == kafka.NoBroker && slices.Contains(p.Witnesses, broker)
}

// ElectWitnesses finds leaders for partitions of which all witnesses are there and have said what they have.
func (t Testimonies) ElectWitnesses(img *image.Image) []command.PartitionChange {
	var changes []command.PartitionChange
	for tp, given := range t {
		p, found := img.PartitionByID(tp)
		if !found || p.Leader != kafka.NoBroker || len(p.Witnesses) == 0 {
			continue
		}
		missing := func(id kafka.BrokerID) bool {
			serves, stays := standing(img, p, id)
			broker, _ := img.Broker(id)
			said, heard := given[id]
			return !serves || !stays || !heard || said.brokerEpoch != broker.Epoch || said.leaderEpoch != p.Epoch
		}
		if slices.ContainsFunc(p.Witnesses, missing) {
			continue
		}
		best := slices.MaxFunc(p.Witnesses, func(a, b kafka.BrokerID) int {
			return cmp.Or(cmp.Compare(given[a].Epoch, given[b].Epoch), cmp.Compare(given[a].Offset, given[b].Offset),
				cmp.Compare(slices.Index(p.Replicas, b), slices.Index(p.Replicas, a)))
		})
		changes = append(changes, command.PartitionChange{
			Partition: tp, PartitionEpoch: p.PartitionEpoch, Leader: best, LeaderEpoch: p.Epoch + 1,
			ISR: []kafka.BrokerID{best}, Witnesses: p.Witnesses,
		})
	}
	slices.SortFunc(changes, func(a, b command.PartitionChange) int {
		return cmp.Or(slices.Compare(a.Partition.ID[:], b.Partition.ID[:]),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return changes
}
