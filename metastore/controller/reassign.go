package controller

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A reassignment has two steps. First the new replicas are added to the current ones. Once they are in sync, the old
// ones are removed.

// Reassign returns changes that complete the reassignments that are ready. The changes also add replicas to partitions
// below their topic's replication factor, once there are enough brokers.
func Reassign(img *image.Image, sessions *Sessions, only ...kafka.TopicIDPartition) []command.PartitionChange {
	s := situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	var changes []command.PartitionChange
	directories, leaders := newDirectories(img), preferredLeaders{}
	for topic, at := range among(img, only) {
		p, wanted := at.Partition, int(topic.ReplicationFactor)
		change, arrived := s.completeMove(at)
		switch {
		case arrived:
		case p.Moving() || p.Leader == kafka.NoBroker || len(p.Replicas) >= wanted:
			continue
		default:
			added := extraReplicas(img, p, int(at.ID.Partition), wanted)
			if len(p.Replicas)+len(added) < wanted {
				continue
			}
			placed := directories.assign(added)
			change = keep(p)
			change.Adding, change.Replicas = added, slices.Concat(p.Replicas, added)
			change.Directories = slices.Concat(p.Directories, placed.Directories)
			// After a restore, or when a single node grows into a cluster, one broker is the preferred leader of every
			// partition, so spread the preferred leaders.
			if len(p.Replicas) == 1 {
				leaders.choose(at.ID.ID, &change)
			}
		}
		change.Partition = at.ID
		changes = append(changes, change)
	}
	return changes
}

// extraReplicas picks available brokers for additional replicas, spread over racks. It may return fewer than needed.
func extraReplicas(img *image.Image, p *image.Partition, turn, wanted int) []kafka.BrokerID {
	var others []*image.Broker
	racks, cordoned := map[string]int{}, img.Cordoned()
	for _, broker := range img.Brokers {
		switch {
		case slices.Contains(p.Replicas, broker.ID):
			racks[rackOf(broker)]++
		case mayLead(broker) && !slices.Contains(cordoned, broker.ID) && !img.AllCordoned(broker):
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

// preferredLeaders counts how often each broker was chosen as the preferred leader, per topic. The zero topic id holds
// the totals.
type preferredLeaders map[topicBroker]int

type topicBroker struct {
	topic  kafka.TopicID
	broker kafka.BrokerID
}

// choose makes one of the replicas in change the preferred leader, by moving it to the front. It picks the broker
// chosen least often for this topic, with ties broken by the count over all topics. The current leader stays until the
// next preferred leader election.
func (l preferredLeaders) choose(topic kafka.TopicID, change *command.PartitionChange) {
	chosen := slices.MinFunc(change.Replicas, func(a, b kafka.BrokerID) int {
		return cmp.Or(l[topicBroker{topic, a}]-l[topicBroker{topic, b}], l[topicBroker{broker: a}]-l[topicBroker{broker: b}])
	})
	l[topicBroker{topic, chosen}]++
	l[topicBroker{broker: chosen}]++
	i := slices.Index(change.Replicas, chosen)
	change.Replicas[0], change.Replicas[i] = change.Replicas[i], change.Replicas[0]
	if len(change.Directories) == len(change.Replicas) {
		change.Directories[0], change.Directories[i] = change.Directories[i], change.Directories[0]
	}
}
