package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A partition that a read replica has attached has a single replica with no local data, so the controller can move it
// in one step.

// AttachedBrokers returns the brokers that should serve attached partitions: the running brokers that are healthy and
// not cordoned or, if there are none, all running brokers.
func AttachedBrokers(img *image.Image) []kafka.BrokerID {
	var running, preferred []kafka.BrokerID
	cordoned := img.Cordoned()
	for _, broker := range img.Brokers {
		if !mayLead(broker) {
			continue
		}
		running = append(running, broker.ID)
		if !broker.Unhealthy() && !slices.Contains(cordoned, broker.ID) {
			preferred = append(preferred, broker.ID)
		}
	}
	if len(preferred) == 0 {
		return running
	}
	return preferred
}

// SpreadAttached returns changes that move attached partitions off the brokers that are not in AttachedBrokers. If even
// is set, it also balances the partitions across the brokers with as few moves as it can, per topic and in total.
func SpreadAttached(img *image.Image, even bool) (changes []command.PartitionChange) {
	s := spreader{brokers: AttachedBrokers(img), total: map[kafka.BrokerID]int{}}
	if len(s.brokers) == 0 {
		return nil
	}
	var topics []*image.Topic
	for info := range img.TopicInfos() {
		if !info.Attached() {
			continue
		}
		topic, _ := img.TopicByID(info.ID)
		topics = append(topics, topic)
		for _, p := range topic.Partitions {
			s.total[p.Replicas[0]]++
		}
	}
	for _, topic := range topics {
		changes = append(changes, s.spread(topic, even)...)
	}
	return changes
}

type spreader struct {
	brokers []kafka.BrokerID
	total   map[kafka.BrokerID]int // the number of attached partitions on each broker
}

func (s *spreader) spread(topic *image.Topic, even bool) (changes []command.PartitionChange) {
	count := map[kafka.BrokerID]int{}
	for _, p := range topic.Partitions {
		count[p.Replicas[0]]++
	}
	move := func(wanted func(from, to kafka.BrokerID) bool, moved map[int]bool) {
		for i, p := range topic.Partitions {
			from, to := p.Replicas[0], slices.MinFunc(s.brokers, func(a, b kafka.BrokerID) int {
				return cmp.Or(count[a]-count[b], s.total[a]-s.total[b])
			})
			if moved[i] || !wanted(from, to) {
				continue
			}
			count[from], count[to], s.total[from], s.total[to] = count[from]-1, count[to]+1, s.total[from]-1, s.total[to]+1
			changes = append(changes, moveAttached(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, p, to))
			moved[i] = true
		}
	}
	moved := map[int]bool{}
	move(func(from, _ kafka.BrokerID) bool { return !slices.Contains(s.brokers, from) }, moved)
	if !even {
		return changes
	}
	least, most := len(topic.Partitions)/len(s.brokers), (len(topic.Partitions)+len(s.brokers)-1)/len(s.brokers)
	move(func(from, _ kafka.BrokerID) bool { return count[from] > most }, moved)
	move(func(from, to kafka.BrokerID) bool {
		return count[from] > least && (count[to] < least || count[to] < count[from] && s.total[from] > s.total[to]+1)
	}, moved)
	return changes
}

func moveAttached(tp kafka.TopicIDPartition, p *image.Partition, to kafka.BrokerID) command.PartitionChange {
	replicas := []kafka.BrokerID{to}
	return command.PartitionChange{
		Partition: tp, PartitionEpoch: p.PartitionEpoch, Leader: to, LeaderEpoch: p.Epoch + 1, ISR: replicas,
		Replicas: replicas, Directories: make([]kafka.UUID, 1),
	}
}

// reassignAttached validates a client's reassignment of an attached partition, and adds the change to m.decision.
// number is the index of move in the request.
func (m *mover) reassignAttached(number int, topic image.TopicInfo, p *image.Partition, move *command.Move) error {
	if slices.Equal(move.Replicas, p.Replicas) {
		return nil
	}
	if brokers := AttachedBrokers(m.Image); len(move.Replicas) != 1 || !slices.Contains(brokers, move.Replicas[0]) {
		return fmt.Errorf("%s is attached from cluster %s, and must have one replica on one of the brokers %v: %w",
			move.Partition, topic.Source.Hex(), brokers, kafka.InvalidReplicaAssignment)
	}
	change := moveAttached(kafka.TopicIDPartition{ID: topic.ID, Partition: move.Partition.Partition}, p, move.Replicas[0])
	m.decision.Changes, m.decision.Moves = append(m.decision.Changes, change), append(m.decision.Moves, number)
	return nil
}
