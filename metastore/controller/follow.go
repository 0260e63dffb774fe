package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// situation is the input for leader elections.
type situation struct {
	*image.Image
	sessions *Sessions // nil if the caller has no session information
	// doubtful is a registering broker that cannot prove that its logs are complete, or kafka.NoBroker.
	doubtful kafka.BrokerID
	evidence evidence // how certain it is that the doubtful broker has lost no records
	// truncated reports that the doubtful broker has truncated a log at startup.
	truncated bool
}

// Follow returns changes for the partitions whose leader or ISR does not match the state of the brokers. A new
// controller uses it to finish its predecessor's work. If only is not empty, it checks just those partitions.
func Follow(img *image.Image, sessions *Sessions, only ...kafka.TopicIDPartition) []command.PartitionChange {
	s := &situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	return s.follow(only, func(*image.Partition) bool { return true })
}

// followBroker is like Follow, for the partitions of one broker whose state is about to change. broker is its new
// state, shown is the evidence that its logs are complete, and truncated is set if it truncated a log at startup.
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

// decide returns the change that matches a partition's leader and ISR to the state of the brokers, or false if none is
// needed. It keeps the leader if possible, and otherwise elects an available in-sync replica, or else an eligible one,
// preferring healthy brokers. Offline and stopping replicas normally leave the ISR (see elect for the exceptions), but
// not if it would become empty: the last members have the acknowledged records, and one of them leads again when it
// returns.
func (s *situation) decide(before *image.Partition) (command.PartitionChange, bool) {
	before = withoutStaleMarks(before)
	p := s.withdraw(before)
	if p == before && slices.Contains(p.ISR, p.Leader) && !slices.ContainsFunc(p.ISR, func(id kafka.BrokerID) bool {
		serves, stays := standing(s.Image, p, id)
		return !serves || !stays || isUnhealthy(s.Image, id)
	}) {
		return command.PartitionChange{}, false // the common case, which must not allocate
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

// elect chooses the leader, the ISR and the eligible replicas. It never elects a replica in p.Restarted, because a
// clean election of such a replica requires ElectWitnesses to compare the logs. The replica stays in the ISR until
// another replica leads, as a record that it has missed no commit.
func (s *situation) elect(p *image.Partition) command.PartitionChange {
	change := command.PartitionChange{PartitionEpoch: p.PartitionEpoch, Leader: kafka.NoBroker, LeaderEpoch: p.Epoch}
	change.ISR = p.ISR
	if len(p.ISR) == 0 && len(p.Replicas) == 1 {
		change.ISR = p.Replicas // old metadata has an empty ISR if a sole replica's directory failed
	}
	trusted, isr := p, change.ISR
	for _, id := range p.Restarted {
		trusted = without(trusted, id)
		isr = trusted.ISR
	}
	serving, staying := able(s.Image, p, isr)
	switch {
	case vouched(p, p.Restarted):
		// Several replicas have restarted, so the rest were probably killed too. Wait until their logs are compared.
	case len(staying) > 0 && !s.sessions.anyResponsive(staying, 0):
		// No candidate has been heard from recently, so elect no new leader and do not shrink the ISR to them.
		if slices.Contains(serving, p.Leader) {
			change.ISR, change.Leader = isr, p.Leader
		}
	case len(staying) > 0:
		change.Leader, staying = s.relieveUnhealthy(p, staying)
		change.ISR = s.keepStarting(isr, staying)
	case len(serving) > 0: // All online ISR members are shutting down. One of them leads until it stops.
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

// keepStarting returns the ISR members that are in stay, or are restarting with complete logs. Otherwise, after a full
// cluster restart, the ISR would depend on the order in which the brokers return.
func (s *situation) keepStarting(isr, stay []kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(isr), func(id kafka.BrokerID) bool {
		return !slices.Contains(stay, id) && !s.sessions.starts(id)
	})
}

// able returns the replicas that are online, and those of them that are not shutting down.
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

// standing reports whether a replica is online, and whether its broker is running and not shutting down.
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
