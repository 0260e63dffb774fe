package metastore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// MovedPartition is a partition that a recovery has assigned to a broker because it has no known surviving replica.
type MovedPartition struct {
	Topic     string
	Partition int32
	Broker    kafka.BrokerID // its new broker
	Tiered    bool           // the partition resumes from its remote segments instead of starting empty
}

// Lose removes brokers that were lost with their disks. It assigns partitions without a surviving replica to the
// remaining brokers, where they resume from the bucket or start empty, and returns those partitions. If no broker with
// a log directory remains, no partition is changed.
func (r *Recovery) Lose(lost []kafka.BrokerID) (moved []MovedPartition, err error) {
	err = r.change(func(t *transition) error {
		for _, id := range lost {
			if _, known := t.image.Broker(id); known {
				t.image = t.image.WithoutBroker(id)
				t.batch.Delete(state.SpaceMetadata, brokerKey(id))
			}
		}
		left := withDirectories(t.image)
		if len(left) == 0 {
			return nil
		}
		for _, topic := range slices.Collect(t.image.Topics()) {
			moved = append(moved, t.lose(topic, lost, left, len(moved))...)
		}
		return nil
	})
	return moved, err
}

// PlacementBrokers returns the brokers on which SetTopic places partitions.
func (r *Recovery) PlacementBrokers(lost []kafka.BrokerID) (ids []kafka.BrokerID) {
	for _, broker := range placementBrokers(r.image, lost) {
		ids = append(ids, broker.ID)
	}
	return ids
}

// placementBrokers returns the brokers on which to place partitions that exist only in the bucket: the surviving
// brokers with log directories. If there are none, it returns the lost brokers, and the partitions wait until those are
// replaced, as in Lose.
func placementBrokers(img *image.Image, lost []kafka.BrokerID) []*image.Broker {
	left := slices.DeleteFunc(withDirectories(img), func(b *image.Broker) bool { return slices.Contains(lost, b.ID) })
	if len(left) == 0 {
		return withDirectories(img)
	}
	return left
}

func withDirectories(img *image.Image) []*image.Broker {
	return slices.DeleteFunc(slices.Clone(img.Brokers), func(broker *image.Broker) bool {
		return len(broker.Directories) == 0
	})
}

// lose removes the lost replicas from a topic. It assigns partitions without a surviving replica to the brokers in
// left, round robin starting at turn, and returns those partitions.
func (t *transition) lose(topic *image.Topic, lost []kafka.BrokerID, left []*image.Broker, turn int) []MovedPartition {
	isLost := func(id kafka.BrokerID) bool { return slices.Contains(lost, id) }
	var moved []MovedPartition
	var changed []int
	next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
		for i := range partitions {
			if !slices.ContainsFunc(partitions[i].Replicas, isLost) {
				continue
			}
			changed = append(changed, i)
			p := image.Change(partitions, i)
			keepOthers(p, isLost)
			if len(p.Replicas) > 0 {
				continue
			}
			place := placeInTurn(left, turn)
			p.Replicas, p.Directories = place.Replicas, place.Directories
			p.ISR, p.Leader = place.Replicas, place.Replicas[0]
			moved = append(moved, MovedPartition{
				Topic: topic.Name, Partition: int32(i), Broker: p.Leader, Tiered: p.Tier != nil,
			})
			turn++
		}
		return partitions
	})
	if len(changed) == 0 {
		return nil
	}
	for _, i := range changed {
		t.setPartition(next, i)
		if wanted := len(topic.Partitions[i].Target()); len(next.Partitions[i].Target()) < wanted {
			next.ReplicationFactor = max(next.ReplicationFactor, int16(wanted)) // replicas are added as brokers join
		}
	}
	t.setTopic(next)
	return moved
}

// keepOthers removes the lost replicas from a partition. A reassignment that can no longer finish is ended, keeping all
// surviving replicas. If the leader is lost, the recorded ISR may be stale, so the next leader is chosen by log length
// among the surviving in-sync, eligible and witness replicas. If there are none, all surviving replicas are candidates.
func keepOthers(p *image.Partition, isLost func(kafka.BrokerID) bool) {
	without := func(ids []kafka.BrokerID) []kafka.BrokerID { return slices.DeleteFunc(slices.Clone(ids), isLost) }
	if slices.ContainsFunc(p.Target(), isLost) || len(without(p.Original())) == 0 {
		p.Adding, p.Removing = nil, nil
	}
	replicas := without(p.Replicas)
	directories := make([]kafka.UUID, len(replicas))
	for i, id := range replicas {
		directories[i] = p.Directory(id)
	}
	p.Replicas, p.Directories, p.Adding, p.Removing = replicas, directories, without(p.Adding), without(p.Removing)
	p.ISR, p.Eligible, p.Witnesses = without(p.ISR), without(p.Eligible), without(p.Witnesses)
	p.Restarted = without(p.Restarted)
	p.MinISR = 0 // the controller sets it again
	best := slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.ISR, p.Eligible, p.Witnesses))))
	switch {
	case len(best) == 0 && len(replicas) > 1:
		p.Witnesses = replicas
	case len(best) == 0:
		p.ISR, p.Unheard = replicas, 0
	case len(best) > 1 && isLost(p.Leader):
		p.ISR, p.Eligible, p.Witnesses = nil, nil, best
	}
	if isLost(p.Leader) {
		p.Leader = kafka.NoBroker
	}
}
