package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// An unhealthy broker keeps running and sending heartbeats. It loses a leadership or an ISR membership only where a
// healthy in-sync replica can take over, so being unhealthy never leaves a partition without a leader or shrinks an ISR
// below min.insync.replicas.

// Status is the report that a broker sends to the controller while it has a problem, sees one with another broker, or
// finds any broker marked as unreachable in the metadata.
type Status struct {
	ID       kafka.BrokerID
	Epoch    int64          // the broker epoch
	Sickness image.Sickness // the health of the broker's own disks
	// Unreachable lists the brokers that do not respond to the reporting broker.
	Unreachable []Peer
	// Silent lists the leaders and in-sync followers that the broker has not heard from recently. The controller acts on
	// this only if it has not heard from them either.
	Silent []kafka.BrokerID
	// Led lists the partitions that the broker believes it leads. It is filled only if the broker may have been replaced
	// as their leader, for example because it is unhealthy or has stopped receiving metadata.
	Led []Leadership
	// Corrupt lists the partitions of which the broker has a corrupt or missing segment.
	Corrupt []kafka.TopicIDPartition
}

// Peer identifies a broker registration by broker id and broker epoch.
type Peer struct {
	ID    kafka.BrokerID
	Epoch int64
}

// Leadership identifies the leader of a partition in a leader epoch.
type Leadership struct {
	Partition kafka.TopicIDPartition
	Leader    kafka.BrokerID
	Epoch     kafka.LeaderEpoch
}

// Verdict is the controller's response to a Status. It repeats information from the metadata log, which the broker
// cannot apply if its disk hangs or the log does not reach it.
type Verdict struct {
	Sickness image.Sickness
	Fenced   bool
	// Needed is set if the broker must keep serving clients even if it is unhealthy, because no healthy broker can replace
	// it, or the handover is not complete.
	Needed bool
	// Successors are the new leaders of the partitions in Status.Led that the broker no longer leads.
	Successors []Leadership
}

// Judge returns the response to a broker's Status. img must already reflect that status.
func Judge(img *image.Image, status *Status) Verdict {
	broker, known := img.Broker(status.ID)
	if !known {
		return Verdict{Fenced: true}
	}
	verdict := Verdict{Sickness: broker.Sickness, Fenced: broker.Fenced}
	verdict.Needed = !slices.ContainsFunc(img.Brokers, isHealthy)
	for _, led := range status.Led {
		switch p, found := img.PartitionByID(led.Partition); {
		case !found:
		case p.Leader != status.ID && p.Epoch > led.Epoch:
			verdict.Successors = append(verdict.Successors, Leadership{led.Partition, p.Leader, p.Epoch})
		case p.Leader == status.ID && len(p.Replicas) > 1 && len(healthy(img, p.Replicas)) == 0:
			verdict.Needed = true
		case p.Leader == status.ID && broker.Unhealthy() && len(healthy(img, p.ISR)) > 0:
			// The handover is pending. If the broker disconnected its clients now, they would only reconnect to it.
			verdict.Needed = true
		}
	}
	return verdict
}

func isHealthy(broker *image.Broker) bool { return mayLead(broker) && !broker.Unhealthy() }

// healthy returns the brokers in ids that are unfenced, healthy and not shutting down.
func healthy(img *image.Image, ids []kafka.BrokerID) []kafka.BrokerID {
	return slices.DeleteFunc(slices.Clone(ids), func(id kafka.BrokerID) bool {
		broker, known := img.Broker(id)
		return !known || !isHealthy(broker)
	})
}

func isUnhealthy(img *image.Image, id kafka.BrokerID) bool {
	broker, _ := img.Broker(id)
	return broker.Unhealthy()
}

// preferHealthy returns the healthy candidates, or all candidates if none is healthy.
func preferHealthy(img *image.Image, candidates []kafka.BrokerID) []kafka.BrokerID {
	if some := healthy(img, candidates); len(some) > 0 {
		return some
	}
	return candidates
}

// relieveUnhealthy chooses the leader and the ISR from isr, the available in-sync replicas, preferring healthy brokers.
// Unhealthy replicas keep their roles until a healthy one has been heard from since the problem was reported, because a
// broker that seems healthy may have crashed.
func (s *situation) relieveUnhealthy(p *image.Partition, isr []kafka.BrokerID) (kafka.BrokerID, []kafka.BrokerID) {
	well := healthy(s.Image, isr)
	switch {
	case len(well) == 0, len(well) == len(isr):
		return leaderOf(p, isr), isr
	case s.sessions == nil || s.sessions.anyResponsive(well, s.sessions.healthChangeIndex):
		return leaderOf(p, well), withoutUnhealthy(s.Image, p, isr)
	case slices.Contains(isr, p.Leader):
		return p.Leader, isr
	}
	return leaderOf(p, well), isr
}

// withoutUnhealthy returns isr without its unhealthy brokers, but does not shrink it below the partition's minimum.
func withoutUnhealthy(img *image.Image, p *image.Partition, isr []kafka.BrokerID) []kafka.BrokerID {
	for _, id := range slices.Backward(isr) {
		if len(isr) > p.Minimum() && isUnhealthy(img, id) {
			isr = besides(isr, id)
		}
	}
	return isr
}

// statusLifetime is how long a Status is valid, in milliseconds. Brokers repeat it twice a second.
const statusLifetime = 3000

// Statuses holds each broker's latest Status. Like Sessions, it exists only on the controller.
type Statuses map[kafka.BrokerID]heardStatus

type heardStatus struct {
	at          int64
	unreachable map[Peer]int64 // when each peer was first reported as unreachable
	silent      []kafka.BrokerID
	corrupt     []kafka.TopicIDPartition
}

// Replica identifies one broker's replica of a partition.
type Replica struct {
	Partition kafka.TopicIDPartition
	Broker    kafka.BrokerID
}

// Corrupt returns the set of replicas that their brokers currently report as corrupt.
func (s Statuses) Corrupt(now int64) map[Replica]bool {
	corrupt := map[Replica]bool{}
	for id, heard := range s {
		if now < heard.at+statusLifetime {
			for _, partition := range heard.corrupt {
				corrupt[Replica{partition, id}] = true
			}
		}
	}
	return corrupt
}

// Take records a status. It returns the command that updates the broker's health, or nil if that is unchanged.
func (s Statuses) Take(img *image.Image, sessions *Sessions, now int64, status *Status) (command.Command, error) {
	broker, known := img.Broker(status.ID)
	switch {
	case !known || broker.Epoch != status.Epoch:
		return nil, fmt.Errorf("broker %d has no registration with epoch %d: %w", status.ID, status.Epoch,
			kafka.StaleBrokerEpoch)
	case status.Sickness > image.FullDisk:
		return nil, fmt.Errorf("invalid broker health status %d: %w", status.Sickness, kafka.InvalidRequest)
	}
	heard := heardStatus{at: now, unreachable: map[Peer]int64{}, silent: status.Silent, corrupt: status.Corrupt}
	for _, peer := range status.Unreachable {
		if since, reported := s.reported(status.ID, peer, now); reported {
			heard.unreachable[peer] = since
		} else {
			heard.unreachable[peer] = now
		}
	}
	s[status.ID] = heard
	if broker.Sickness == status.Sickness || broker.Sickness == image.Unreachable && status.Sickness == image.Healthy {
		return nil, nil
	}
	return setSickness(img, sessions, broker, status.Sickness), nil
}

func (s Statuses) reported(by kafka.BrokerID, peer Peer, now int64) (since int64, reported bool) {
	since, reported = s[by].unreachable[peer]
	return since, reported && now < s[by].at+statusLifetime
}

// Reachability returns the command for one broker that has become unreachable or reachable again, or nil.
func (s Statuses) Reachability(img *image.Image, sessions *Sessions, now int64) command.Command {
	for _, broker := range img.Brokers {
		switch {
		case broker.Fenced:
		case broker.Sickness == image.Healthy && s.lostByFollowers(img, sessions, broker, now):
			return setSickness(img, sessions, broker, image.Unreachable)
		case broker.Sickness == image.Unreachable && s.reachedByAll(img, broker, now):
			return setSickness(img, sessions, broker, image.Healthy)
		}
	}
	return nil
}

// lostByFollowers reports whether a broker has healthy in-sync followers that all report it as unreachable, although
// the controller has heard from it since their reports began. A broker that has also lost contact with the controller
// is not handled here.
func (s Statuses) lostByFollowers(img *image.Image, sessions *Sessions, broker *image.Broker, now int64) bool {
	confirmed := map[kafka.BrokerID]bool{}
	for by := range s {
		since, reported := s.reported(by, Peer{broker.ID, broker.Epoch}, now)
		if reported && (broker.ID == sessions.self || sessions.heard[broker.ID] > since) {
			confirmed[by] = true
		}
	}
	if len(confirmed) == 0 {
		return false
	}
	followed := false
	for _, p := range among(img, nil) {
		if p.Leader != broker.ID {
			continue
		}
		for _, id := range p.ISR {
			if follower, known := img.Broker(id); id != broker.ID && known && isHealthy(follower) {
				if !confirmed[id] {
					return false
				}
				followed = true
			}
		}
	}
	return followed
}

// reachedByAll reports whether every healthy broker has recently sent a status that does not list broker as
// unreachable.
func (s Statuses) reachedByAll(img *image.Image, broker *image.Broker, now int64) bool {
	return !slices.ContainsFunc(img.Brokers, func(other *image.Broker) bool {
		heard, known := s[other.ID]
		_, reported := heard.unreachable[Peer{broker.ID, broker.Epoch}]
		return isHealthy(other) && (!known || now >= heard.at+statusLifetime || reported)
	})
}

func setSickness(img *image.Image, sessions *Sessions, broker *image.Broker, next image.Sickness) command.Command {
	changed := *broker
	changed.Sickness = next
	sessions.healthChangeIndex = img.Index + 1
	return command.SetSickness{
		ID: broker.ID, Epoch: broker.Epoch, Sickness: uint8(next),
		Changes: followBroker(img, sessions, &changed, proven, false),
	}
}
