package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// AssignDirectory returns the change that records a replica's log directory (KIP-858). It returns a change even if the
// directory is the same, so that the new partition epoch invalidates earlier changes whose outcome the broker does not
// know.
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

// Evacuate returns reassignments that move replicas off a broker with no log directory left, keeping each partition
// spread across racks. It skips partitions that have no leader, in which the broker is in sync or eligible, or for
// which no other broker is available.
func Evacuate(img *image.Image, broker kafka.BrokerID) []command.Move {
	var moves []command.Move
	for topic, p := range among(img, nil) {
		at := slices.Index(p.Target(), broker)
		if at < 0 || p.Leader == kafka.NoBroker || p.CountsOn(broker) {
			continue
		}
		target := slices.Clone(p.Target())
		others := extraReplicas(img.WithoutBroker(broker), &image.Partition{Replicas: target}, len(moves), len(target)+1)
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
