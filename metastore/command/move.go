package command

import "github.com/firnlog/firn/internal/kafka"

// Move is the wish that a partition have other replicas. It is no command: the controller decides about it.
type Move struct {
	Partition kafka.TopicPartition
	// Replicas are those that it is to have, the preferred leader first. Nil cancels the move that is under way.
	Replicas []kafka.BrokerID
	// SameCount refuses another number of replicas than the partition has, or is getting.
	SameCount bool
}

// MoveDecision is what the controller makes of moves.
type MoveDecision struct {
	// Wants lower how many replicas topics ought to have. They come first, or the controller would add what was taken.
	Wants   []WantReplicas
	Changes []PartitionChange
	Moves   []int // the number of the move behind each change
	// Refusals has an error for each move, nil if it is accepted. One that asks for what there is has no change.
	Refusals []error
}

// Commands carry the decision out, in their order. The last one is the ChangePartitions.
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
