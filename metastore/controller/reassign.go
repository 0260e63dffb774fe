package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A partition gets other replicas in two steps. First those that it is to have stand beside those that it has. Once the
// added ones are in sync, the others go.

// Reassign takes the next steps that are due: it ends what can end, and adds replicas where a topic wants more than it
// has and there are enough brokers by now.
func Reassign(img *image.Image, only ...kafka.TopicIDPartition) []command.PartitionChange {
	if img.FeatureLevel(command.Feature) == 0 {
		return nil
	}
	var changes []command.PartitionChange
	directories := newDirectories(img)
	for topic, at := range among(img, only) {
		p, wanted := at.Partition, int(topic.ReplicationFactor)
		var change command.PartitionChange
		switch {
		case arrived(p):
			change = arrive(p)
		case moving(p) || p.Leader == kafka.NoBroker || len(p.Replicas) >= wanted:
			continue
		default:
			added := more(img, p, int(at.ID.Partition), wanted)
			if len(p.Replicas)+len(added) < wanted {
				continue
			}
			placed := directories.assign(added)
			change = keep(p)
			change.Adding, change.Replicas = added, slices.Concat(p.Replicas, added)
			change.Directories = slices.Concat(p.Directories, placed.Directories)
		}
		change.Partition = at.ID
		changes = append(changes, change)
	}
	return changes
}

func moving(p *image.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 }

// arrived tells whether the replicas that a partition is to have are all there.
func arrived(p *image.Partition) bool {
	if !moving(p) || p.Leader == kafka.NoBroker {
		return false
	}
	stays := func(id kafka.BrokerID) bool { return !slices.Contains(p.Removing, id) }
	return slices.ContainsFunc(p.ISR, stays) &&
		!slices.ContainsFunc(p.Adding, func(id kafka.BrokerID) bool { return !slices.Contains(p.ISR, id) })
}

// arrive leaves a partition the replicas that it is to have. If its leader goes, the first of them in sync leads.
func arrive(p *image.Partition) command.PartitionChange {
	goes := func(id kafka.BrokerID) bool { return slices.Contains(p.Removing, id) }
	change := keep(p)
	change.Replicas, change.Directories = nil, nil
	for _, id := range p.Replicas {
		if !goes(id) {
			change.Replicas = append(change.Replicas, id)
			change.Directories = append(change.Directories, p.Directory(id))
		}
	}
	change.ISR = slices.DeleteFunc(slices.Clone(p.ISR), goes)
	change.Eligible = slices.DeleteFunc(slices.Clone(p.Eligible), goes)
	change.Witnesses = slices.DeleteFunc(slices.Clone(p.Witnesses), goes)
	if goes(p.Leader) {
		left := image.Partition{Leader: kafka.NoBroker, Replicas: change.Replicas}
		change.Leader, change.LeaderEpoch = leaderOf(&left, change.ISR), p.Epoch+1
	}
	return change
}

// more are brokers that serve and have no replica of a partition, spread over racks. There may be too few of them.
func more(img *image.Image, p *image.Partition, turn, wanted int) []kafka.BrokerID {
	var others []*image.Broker
	racks := map[string]int{}
	for _, broker := range img.Brokers {
		switch {
		case slices.Contains(p.Replicas, broker.ID):
			racks[rackOf(broker)]++
		case leads(broker):
			others = append(others, broker)
		}
	}
	if len(others) == 0 {
		return nil
	}
	others = alternateRacks(others)
	first := turn % len(others)
	others = slices.Concat(others[first:], others[:first])
	return spread(nil, racks, others, min(wanted-len(p.Replicas), len(others)))
}
