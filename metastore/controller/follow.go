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
	evidence evidence // of the doubtful broker
	// truncated reports that the doubtful broker has truncated a log at startup.
	truncated bool
}

// Follow decides about every partition whose leader or in-sync replicas do not fit the brokers as they are: after an
// election of the controller it finds what its predecessor has not got to. Like all passes over the
// partitions it looks only at those named, if any are.
func Follow(img *image.Image, sessions *Sessions, only ...kafka.TopicIDPartition) []command.PartitionChange {
	s := &situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	return s.follow(only, func(*image.Partition) bool { return true })
}

// followBroker decides about the partitions of one broker, which is about to be as given, with the evidence that its
// logs are complete, and whether it has truncated one.
func followBroker(
	img *image.Image, sessions *Sessions, broker *image.Broker, shown evidence, truncated bool,
) []command.PartitionChange {
	s := &situation{Image: img.WithBroker(broker), sessions: sessions, doubtful: kafka.NoBroker, evidence: shown}
	if shown != proven {
		s.doubtful, s.truncated = broker.ID, truncated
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
	before = withoutStaleMarks(before)
	p := s.withdraw(before)
	if p == before && slices.Contains(p.ISR, p.Leader) && !slices.ContainsFunc(p.ISR, func(id kafka.BrokerID) bool {
		serves, stays := standing(s.Image, p, id)
		return !serves || !stays || isSick(s.Image, id)
	}) {
		return command.PartitionChange{}, false // as almost all are: a large cluster is looked at without an allocation
	}
	change := s.elect(p)
	if change.Leader != p.Leader && !breakage.EpochTwice {
		change.LeaderEpoch++
	}
	if change.Leader == before.Leader && slices.Equal(change.ISR, before.ISR) &&
		slices.Equal(change.Eligible, before.Eligible) && slices.Equal(p.Restarted, before.Restarted) {
		return command.PartitionChange{}, false
	}
	if len(p.Replicas) > 1 {
		change.Witnesses, change.Restarted = s.witnessesAfter(before, p), p.Restarted
	}
	return change, true
}

// elect chooses the leader, the ISR and the eligible replicas. A restarted replica leads only after a comparison of
// logs. It leaves the ISR once another replica leads; until then its place there shows that it missed no commit.
func (s *situation) elect(p *image.Partition) command.PartitionChange {
	change := command.PartitionChange{PartitionEpoch: p.PartitionEpoch, Leader: kafka.NoBroker, LeaderEpoch: p.Epoch}
	change.ISR = p.ISR
	if len(p.ISR) == 0 && len(p.Replicas) == 1 {
		change.ISR = p.Replicas // a sole replica whose directory had failed has left them in metadata of earlier versions
	}
	trusted, isr := p, change.ISR
	for _, id := range p.Restarted {
		trusted = without(trusted, id)
		isr = trusted.ISR
	}
	serving, staying := able(s.Image, p, isr)
	switch {
	case vouched(p, p.Restarted): // the other replicas were probably killed too, and must not commit without these
	case len(staying) > 0 && !s.sessions.anyResponsive(staying, 0): // nobody is elected, and the ISR does not shrink
		if slices.Contains(serving, p.Leader) {
			change.ISR, change.Leader = isr, p.Leader
		}
	case len(staying) > 0:
		change.Leader, staying = s.relieveSick(p, staying)
		change.ISR = s.keepStarting(isr, staying)
	case len(serving) > 0: // they lead until they have stopped
		change.ISR, change.Leader = s.keepStarting(isr, serving), leaderOf(p, serving)
	default:
		if _, others := able(s.Image, p, trusted.Eligible); len(others) > 0 {
			change.Leader = leaderOf(p, preferHealthy(s.Image, others))
			change.ISR = []kafka.BrokerID{change.Leader}
		}
	}
	if change.Leader != kafka.NoBroker {
		p = trusted
	}
	change.Eligible = eligible(p, change.ISR)
	return change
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

// standing reports whether a replica is there, and whether it will be.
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
