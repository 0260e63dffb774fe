package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// An unclean election can lose acknowledged records. Except in FollowLost, it therefore requires an operator's request
// or unclean.leader.election.enable. It elects an out-of-sync replica or, failing that, a replica whose log directory
// is lost. The latter starts a new log in another directory, at the remote end.

// OfflineLogs maps leaderless partitions to the brokers on which their log is offline. An unclean election does not
// choose such a log.
type OfflineLogs map[kafka.TopicIDPartition][]kafka.BrokerID

// ElectUnclean is OfflineLogs.ElectUnclean for a caller that does not know which logs are offline.
func (Placement) ElectUnclean(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
	return OfflineLogs(nil).ElectUnclean(img, wanted)
}

// ElectUnclean returns changes that elect leaders for the leaderless partitions in wanted, cleanly if possible and
// otherwise uncleanly. It skips partitions without any candidate, and does nothing on a standalone node.
func (o OfflineLogs) ElectUnclean(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
	if img.Alone() {
		return nil // the election would empty a single node's only log
	}
	return o.ElectBackedUp(img, wanted)
}

// ElectBackedUp is ElectUnclean for partitions whose records are in the bucket. It also works on a standalone node.
func (o OfflineLogs) ElectBackedUp(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
	s := situation{Image: img, doubtful: kafka.NoBroker}
	var changes []command.PartitionChange
	directories := newDirectories(img)
	for _, tp := range wanted {
		p, found := img.PartitionByID(tp)
		if !found || p.Leader != kafka.NoBroker {
			continue
		}
		change, changed := s.decide(p)
		if !changed || change.Leader == kafka.NoBroker {
			leader := uncleanLeader(img, p, o[tp])
			if leader == kafka.NoBroker {
				continue
			}
			change = command.PartitionChange{
				PartitionEpoch: p.PartitionEpoch, Leader: leader, LeaderEpoch: p.Epoch + 1, ISR: []kafka.BrokerID{leader},
			}
			if serves, _ := standing(img, p, leader); !serves {
				change.Directories = directories.renew(p, leader)
			}
		}
		change.Partition = tp
		changes = append(changes, change)
	}
	return changes
}

// FollowUnclean runs ElectUnclean for the leaderless partitions of topics for which allowed returns true, unless a
// clean election among the witnesses is imminent. If only is not empty, it checks just those partitions. Call Follow
// first.
func (o OfflineLogs) FollowUnclean(
	img *image.Image, sessions *Sessions, allowed func(image.TopicInfo) bool, only ...kafka.TopicIDPartition,
) []command.PartitionChange {
	var wanted []kafka.TopicIDPartition
	allowed = onceForEach(allowed)
	for topic, p := range among(img, only) {
		if p.Leader == kafka.NoBroker && uncleanLeader(img, p.Partition, o[p.ID]) != kafka.NoBroker &&
			!witnessed(img, sessions, p.Partition, o[p.ID]) && allowed(topic) {
			wanted = append(wanted, p.ID)
		}
	}
	return o.ElectUnclean(img, wanted)
}

// FollowLost runs ElectUnclean for the leaderless partitions of the named topic whose last in-sync replicas have
// returned without their logs. It skips a partition while any in-sync replica, eligible replica or witness is offline
// or still has its log, because that log may be complete.
func (o OfflineLogs) FollowLost(img *image.Image, name string) []command.PartitionChange {
	topic, found := img.Topic(name)
	if !found {
		return nil
	}
	var wanted []kafka.TopicIDPartition
	for i, p := range topic.Partitions {
		if p.Leader != kafka.NoBroker {
			continue
		}
		if !slices.ContainsFunc(union(p.ISR, p.Eligible, p.Witnesses), func(id kafka.BrokerID) bool {
			broker, alive := img.Alive(id)
			return !alive || broker.Serves(p.Directory(id))
		}) {
			wanted = append(wanted, kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)})
		}
	}
	return o.ElectUnclean(img, wanted)
}

// witnessed reports whether enough witnesses of a partition are online or starting, so that a clean election is about
// to happen.
func witnessed(img *image.Image, sessions *Sessions, p *image.Partition, offline []kafka.BrokerID) bool {
	return enough(p, slices.DeleteFunc(except(p.Witnesses, offline), func(id kafka.BrokerID) bool {
		serves, stays := standing(img, p, id)
		return (!serves || !stays) && (!slices.Contains(p.Restarted, id) || !sessions.starts(id))
	}))
}

// uncleanLeader returns the first running replica that has a log, or else the first that can start a new one. It
// prefers restarted replicas that missed no commit, then the other witnesses. Replicas that a reassignment is adding
// come last.
func uncleanLeader(img *image.Image, p *image.Partition, offline []kafka.BrokerID) kafka.BrokerID {
	begins := kafka.NoBroker
	for _, id := range slices.Concat(common(p.Restarted, union(p.ISR, p.Eligible)), p.Witnesses, p.Original(), p.Adding) {
		broker, alive := img.Alive(id)
		switch {
		case !alive || broker.Stopping:
		case broker.Serves(p.Directory(id)):
			if !slices.Contains(offline, id) && !steppedDown(p, id) {
				return id
			}
		case begins == kafka.NoBroker:
			begins = id
		}
	}
	return begins
}

// renew returns the partition's directories, with a newly chosen one for replica.
func (d *directories) renew(p *image.Partition, replica kafka.BrokerID) []kafka.UUID {
	renewed := slices.Clone(p.Directories)
	renewed[slices.Index(p.Replicas, replica)] = d.assign([]kafka.BrokerID{replica}).Directories[0]
	return renewed
}
