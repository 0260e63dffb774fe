package command

import "github.com/firnlog/firn/internal/kafka"

// Move is a request to reassign a partition. It is input for the controller, not a command.
type Move struct {
	Partition kafka.TopicPartition
	// Replicas are the target replicas, the preferred leader first. Nil cancels the current reassignment.
	Replicas []kafka.BrokerID
	// SameCount rejects the request if it would change the partition's target replica count.
	SameCount bool
}

// MoveDecision is the controller's decision on a list of Moves.
type MoveDecision struct {
	// Wants are commands that lower topics' replication factors. They must be applied before Changes, or the controller
	// would add the removed replicas back.
	Wants   []WantReplicas
	Changes []PartitionChange
	Moves   []int // for each change, the index of its Move
	// Rejections has an error for each Move, or nil if it is accepted. A Move to the current target produces no change.
	Rejections []error
}

// Commands returns the commands that carry out the decision: Wants, followed by one ChangePartitions. It returns nil if
// there are no changes.
func (d MoveDecision) Commands() []Command {
	if len(d.Changes) == 0 {
		return nil
	}
	var commands []Command
	for _, want := range d.Wants {
		commands = append(commands, want)
	}
	return append(commands, ChangePartitions{Changes: d.Changes})
}
