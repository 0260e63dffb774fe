package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// situation is what decisions about leaders go by.
type situation struct {
	*image.Image
	sessions *Sessions // nil: no broker has been heard from
	// doubtful is a broker whose logs may lack something; kafka.NoBroker if there is none.
	doubtful kafka.BrokerID
}

// Follow decides about every partition whose leader or in-sync replicas do not fit the brokers as they are: after an
// election of the controller it finds what its predecessor has not got to. Like all passes over the
// partitions it looks only at those named, if any are.
func Follow(img *image.Image, sessions *Sessions, only ...kafka.TopicIDPartition) []command.PartitionChange {
	s := &situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	return s.follow(only, func(*image.Partition) bool { return true })
}

// followBroker decides about the partitions of one broker, which is about to be as given. It is doubtful if its logs
// may lack something.
func followBroker(
	img *image.Image, sessions *Sessions, broker *image.Broker, doubtful bool,
) []command.PartitionChange {
	s := &situation{Image: img.WithBroker(broker), sessions: sessions, doubtful: kafka.NoBroker}
	if doubtful {
		s.doubtful = broker.ID
	}
	return s.follow(nil, func(p *image.Partition) bool { return slices.Contains(p.Replicas, broker.ID) })
}

func (s *situation) follow(
	only []kafka.TopicIDPartition, concerned func(*image.Partition) bool,
) []command.PartitionChange {
	var changes []command.PartitionChange
	for _, p := range among(s.Image, only) {
		if !concerned(p.Partition) {
			continue
		}
		if change, changed := s.decide(p.Partition); changed {
			change.Partition = p.ID
			changes = append(changes, change)
		}
	}
	return changes
}

// decide keeps a leader that can go on, and else takes the first replica in sync that can lead, or the first eligible
// one. Replicas that are away or about to stop leave the in-sync replicas, unless nobody would be left: the last ones
// have what was acknowledged, and one of them leads again when it is back.
func (s *situation) decide(before *image.Partition) (command.PartitionChange, bool) {
	img, p := s.Image, s.withdraw(before)
	isr := p.ISR
	if len(isr) == 0 && len(p.Replicas) == 1 {
		isr = p.Replicas // a sole replica whose directory had failed has left them in metadata of earlier versions
	}
	if p == before && slices.Contains(isr, p.Leader) && !slices.ContainsFunc(isr, func(id kafka.BrokerID) bool {
		serves, stays := standing(img, p, id)
		return !serves || !stays
	}) {
		return command.PartitionChange{}, false // as almost all are: a large cluster is looked at without an allocation
	}
	serving, staying := able(img, p, isr)
	next, leader := isr, kafka.NoBroker
	switch {
	case len(staying) > 0:
		next, leader = s.keepStarting(isr, staying), leaderOf(p, staying)
	case len(serving) > 0: // they lead until they have stopped
		next, leader = s.keepStarting(isr, serving), leaderOf(p, serving)
	default:
		if _, others := able(img, p, p.Eligible); len(others) > 0 {
			leader = leaderOf(p, others)
			next = []kafka.BrokerID{leader}
		}
	}
	change := command.PartitionChange{
		PartitionEpoch: p.PartitionEpoch, Leader: leader, LeaderEpoch: p.Epoch, ISR: next, Eligible: eligible(p, next),
	}
	if change.Leader != p.Leader && !breakage.EpochTwice {
		change.LeaderEpoch++
	}
	if change.Leader == before.Leader && slices.Equal(change.ISR, before.ISR) &&
		slices.Equal(change.Eligible, before.Eligible) {
		return command.PartitionChange{}, false
	}
	if len(p.Replicas) > 1 {
		change.Witnesses = s.witnesses(before)
	}
	return change, true
}

// keepStarting gives those in sync who stay, and those who will be back in a moment with all that they had: after a
// stop of all, everything would else depend on who comes last.
func (s *situation) keepStarting(isr, stay []kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(isr), func(id kafka.BrokerID) bool {
		return !slices.Contains(stay, id) && !s.sessions.starts(id)
	})
}

// able are those of some replicas that serve, and those of them that are not about to stop.
func able(img *image.Image, p *image.Partition, replicas []kafka.BrokerID) (serving, staying []kafka.BrokerID) {
	for _, id := range replicas {
		serves, stays := standing(img, p, id)
		if serves {
			serving = append(serving, id)
		}
		if serves && stays {
			staying = append(staying, id)
		}
	}
	return serving, staying
}

// standing tells whether a replica is there, and whether it will be.
func standing(img *image.Image, p *image.Partition, id kafka.BrokerID) (serves, stays bool) {
	broker, alive := img.Alive(id)
	return alive && broker.Serves(p.Directory(id)), alive && !broker.Stopping
}

func leaderOf(p *image.Partition, able []kafka.BrokerID) kafka.BrokerID {
	if slices.Contains(able, p.Leader) {
		return p.Leader
	}
	for _, id := range p.Replicas {
		if slices.Contains(able, id) {
			return id
		}
	}
	return kafka.NoBroker
}
