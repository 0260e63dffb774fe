package metastore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// settleDirectories removes a broker from the leadership and ISR of the partitions whose log directory on it is offline
// (KIP-858). When the directory is back, it restores the broker as the leader of partitions that have no other replica.
// It neither elects another replica nor recreates a leaderless partition elsewhere, because the records are in the
// offline directory.
func (t *transition) settleDirectories(broker *image.Broker) {
	for topic := range t.image.Topics() {
		settled := func(p *image.Partition) bool { return !loses(p, broker) && !regains(p, broker) }
		first := 0
		for first < len(topic.Partitions) && settled(topic.Partitions[first]) {
			first++
		}
		if first == len(topic.Partitions) {
			continue
		}
		var changed []int
		next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			for i := first; i < len(partitions); i++ {
				if !settled(partitions[i]) {
					settle(image.Change(partitions, i), broker)
					changed = append(changed, i)
				}
			}
			return partitions
		})
		for _, i := range changed {
			t.setPartition(next, i)
		}
		t.image = t.image.WithTopic(next)
	}
}

// loses reports whether broker must leave the leadership or ISR of p, because the log directory of its replica is
// offline.
func loses(p *image.Partition, broker *image.Broker) bool {
	return (p.Leader == broker.ID || slices.Contains(p.ISR, broker.ID)) && !broker.Serves(p.Directory(broker.ID))
}

// regains reports whether broker may lead p again: p has no leader and an empty ISR, broker is its only replica, and
// the replica's log directory is online.
func regains(p *image.Partition, broker *image.Broker) bool {
	return p.Leader == kafka.NoBroker && len(p.ISR) == 0 && slices.Equal(p.Replicas, []kafka.BrokerID{broker.ID}) &&
		broker.Serves(p.Directory(broker.ID))
}

func settle(p *image.Partition, broker *image.Broker) {
	p.PartitionEpoch++
	if regains(p, broker) {
		p.Leader, p.ISR = broker.ID, []kafka.BrokerID{broker.ID}
		p.Epoch++
		return
	}
	p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), func(id kafka.BrokerID) bool { return id == broker.ID })
	if p.Leader == broker.ID {
		p.Leader = kafka.NoBroker
		p.Epoch++
	}
}
