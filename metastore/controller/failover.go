package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// FailOver returns the next command to propose for brokers that are considered lost but whose sessions have not
// expired, or nil. Since they may still be alive, they lose a leadership or an ISR membership only where a healthy
// in-sync replica can take over, and no ISR shrinks below min.insync.replicas. A broker is fenced early only if no
// partition depends on it. All other changes wait until its session expires.
func FailOver(e *Evidence, lost []kafka.BrokerID) command.Command {
	if len(lost) == 0 {
		return nil
	}
	isLost := func(id kafka.BrokerID) bool { return slices.Contains(lost, id) }
	var changes []command.PartitionChange
	unneeded := slices.Clone(lost)
	for _, p := range among(e.Image, nil) {
		if !slices.ContainsFunc(p.Replicas, isLost) {
			continue
		}
		if change, changed := e.relieve(p.Partition, isLost); changed {
			change.Partition = p.ID
			changes = append(changes, change)
		}
		unneeded = slices.DeleteFunc(unneeded, func(id kafka.BrokerID) bool {
			return p.CountsOn(id) || p.Leader == kafka.NoBroker && slices.Contains(p.Replicas, id)
		})
	}
	switch {
	case len(changes) > 0:
		return command.ChangePartitions{Changes: changes}
	case len(unneeded) > 0:
		broker, _ := e.Image.Broker(unneeded[0])
		return ChangeState(e.Image, e.Sessions, broker, command.BrokerState{Fenced: true})
	}
	return nil
}

// relieve returns a change that moves a partition's leadership off a lost broker, and removes lost brokers from its ISR
// down to the minimum size. It returns false if no healthy in-sync replica is serving, or if nothing would change.
func (e *Evidence) relieve(p *image.Partition, isLost func(kafka.BrokerID) bool) (command.PartitionChange, bool) {
	if p.Leader == kafka.NoBroker || !slices.ContainsFunc(p.ISR, isLost) {
		return command.PartitionChange{}, false
	}
	p = withoutStaleMarks(p)
	serving, staying := able(e.Image, p, p.ISR)
	successors := slices.DeleteFunc(healthy(e.Image, staying), func(id kafka.BrokerID) bool {
		return isLost(id) || !e.serves(id)
	})
	if len(successors) == 0 {
		return command.PartitionChange{}, false
	}
	change := keep(p)
	if isLost(p.Leader) {
		change.Leader, change.LeaderEpoch = leaderOf(p, successors), p.Epoch+1
	}
	spare := len(serving) - p.Minimum()
	for _, id := range slices.Backward(serving) {
		if spare > 0 && isLost(id) {
			change.ISR, spare = besides(change.ISR, id), spare-1
		}
	}
	if change.Leader == p.Leader && len(change.ISR) == len(p.ISR) {
		return command.PartitionChange{}, false
	}
	s := situation{Image: e.Image, sessions: e.Sessions, doubtful: kafka.NoBroker}
	change.Eligible, change.Witnesses = eligible(p, change.ISR), s.witnessesAfter(p, p)
	return change, true
}

// serves reports whether a broker is ready to take over partitions: it is reachable, has applied its own registration,
// and has sent a heartbeat since its node last connected. Being reachable is not enough, because a restarted node
// connects long before it has opened its logs.
func (e *Evidence) serves(id kafka.BrokerID) bool {
	broker, known := e.Image.Broker(id)
	sameProcess := id == e.Sessions.self || e.Sessions.heard[id] >= e.Contacts[id].Unconnected
	return known && sameProcess && e.inContact(id) && e.Sessions.responsive(id, uint64(broker.Epoch))
}

// WithLost returns an image that marks the lost brokers as unreachable, so that decisions based on it do not make them
// leaders or ISR members again.
func WithLost(img *image.Image, lost []kafka.BrokerID) *image.Image {
	for _, id := range lost {
		if broker, known := img.Broker(id); known && !broker.Unhealthy() {
			changed := *broker
			changed.Sickness = image.Unreachable
			img = img.WithBroker(&changed)
		}
	}
	return img
}
