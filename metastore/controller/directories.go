package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// AssignDirectory gives the change by which a broker says in which of its log directories a replica is (KIP-858). There
// is one also if that is the one named: it outdates earlier changes whose outcome the broker does not know.
func AssignDirectory(img *image.Image, broker kafka.BrokerID, tp kafka.TopicIDPartition, directory kafka.UUID) (
	command.PartitionChange, error,
) {
	p, found := img.PartitionByID(tp)
	if !found || !slices.Contains(p.Replicas, broker) {
		return command.PartitionChange{}, fmt.Errorf("broker %d has no replica of %s: %w",
			broker, tp, kafka.ReplicaNotAvailable)
	}
	change := keep(p)
	change.Partition = tp
	for _, id := range p.Replicas {
		change.Directories = append(change.Directories, p.Directory(id))
	}
	change.Directories[slices.Index(p.Replicas, broker)] = directory
	return change, nil
}

// Evacuate gives the moves that take replicas from a broker that has no log directory left to others, in as many racks
// as possible. It leaves partitions alone that may need what the broker had, and those that all other brokers have.
func Evacuate(img *image.Image, broker kafka.BrokerID) []command.Move {
	var moves []command.Move
	for topic, p := range among(img, nil) {
		at := slices.Index(p.Target(), broker)
		if at < 0 || p.Leader == kafka.NoBroker || p.CountsOn(broker) {
			continue
		}
		target := slices.Clone(p.Target())
		others := more(img.WithoutBroker(broker), &image.Partition{Replicas: target}, len(moves), len(target)+1)
		if len(others) == 0 {
			continue
		}
		target[at] = others[0]
		moves = append(moves, command.Move{
			Partition: kafka.TopicPartition{Topic: topic.Name, Partition: p.ID.Partition}, Replicas: target,
		})
	}
	return moves
}
