package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Move accepts or rejects each reassignment request independently (KIP-455). Reassignments that cannot complete at once
// are completed later by Reassign. If two requests change the same partition, the second change is skipped as stale
// when it is applied.
func (Placement) Move(img *image.Image, moves []command.Move) command.MoveDecision {
	m := mover{
		situation: situation{Image: img, doubtful: kafka.NoBroker}, directories: newDirectories(img),
		wants: map[kafka.TopicID]int{},
	}
	m.decision.Rejections = make([]error, len(moves))
	for i := range moves {
		m.decision.Rejections[i] = m.move(i, &moves[i])
	}
	return m.decision
}

// mover builds the MoveDecision for a list of reassignment requests.
type mover struct {
	situation
	decision    command.MoveDecision
	directories *directories
	wants       map[kafka.TopicID]int // index of each topic in decision.Wants
}

func (m *mover) move(number int, move *command.Move) error {
	topic, _ := m.TopicInfo(move.Partition.Topic)
	p, found := m.Partition(move.Partition)
	if !found {
		return fmt.Errorf("partition %s does not exist: %w", move.Partition, kafka.UnknownTopicOrPartition)
	}
	if topic.Attached() && move.Replicas != nil {
		return m.reassignAttached(number, topic, p, move)
	}
	decide := m.aim
	if move.Replicas == nil {
		decide = m.cancel
	}
	next, err := decide(p, move)
	if err != nil || next == p {
		return err
	}
	if count := len(next.Target()); count < max(len(p.Original()), len(p.Target())) {
		m.wantAtMost(topic, int16(count))
	}
	change := become(p, next)
	change.Partition = kafka.TopicIDPartition{ID: topic.ID, Partition: move.Partition.Partition}
	m.decision.Changes, m.decision.Moves = append(m.decision.Changes, change), append(m.decision.Moves, number)
	return nil
}

// wantAtMost lowers a topic's replication factor, so that the controller does not add removed replicas back.
func (m *mover) wantAtMost(topic image.TopicInfo, count int16) {
	if count >= topic.ReplicationFactor {
		return
	}
	if at, lowered := m.wants[topic.ID]; lowered {
		m.decision.Wants[at].ReplicationFactor = min(m.decision.Wants[at].ReplicationFactor, count)
		return
	}
	m.wants[topic.ID] = len(m.decision.Wants)
	m.decision.Wants = append(m.decision.Wants, command.WantReplicas{TopicID: topic.ID, ReplicationFactor: count})
}

// aim validates a reassignment, and returns a copy of p in which it is started or, if possible, already completed. It
// returns p itself if the target replicas are unchanged.
func (m *mover) aim(p *image.Partition, move *command.Move) (*image.Partition, error) {
	if err := checkReplicas(m.Image, move.Replicas); err != nil {
		return nil, fmt.Errorf("the replicas of %s: %w", move.Partition, err)
	}
	if err := checkOpen(m.Image, except(move.Replicas, p.Replicas)); err != nil {
		return nil, fmt.Errorf("the replicas of %s: %w", move.Partition, err)
	}
	switch target := p.Target(); {
	case slices.Equal(target, move.Replicas):
		return p, nil
	case move.SameCount && len(target) != len(move.Replicas):
		return nil, fmt.Errorf("%s would have %d replicas instead of %d, which the request does not allow: %w",
			move.Partition, len(move.Replicas), len(target), kafka.InvalidReplicationFactor)
	}
	next := m.towards(p, move.Replicas)
	if end, can := m.stateAfterMove(next); can && !m.narrows(next, end) {
		return end, nil
	} else if can {
		next.Witnesses = m.witnesses(next) // records this change's index in Unheard, for completeMove to wait on
	}
	return next, nil
}

// towards returns a copy of p with a reassignment to target started. Its Replicas list the target first, followed by
// the replicas to remove. A replica that an earlier reassignment was adding, and that is not in target, is dropped at
// once unless the partition may need its log. It is then dropped on completion or cancellation.
func (m *mover) towards(p *image.Partition, target []kafka.BrokerID) *image.Partition {
	next := *p
	if len(p.Replicas) == 1 {
		next.ISR = p.Replicas // old metadata has an empty ISR if a sole replica's directory failed
	}
	next.Removing = slices.DeleteFunc(union(p.Replicas), func(id kafka.BrokerID) bool {
		return slices.Contains(target, id) || slices.Contains(p.Adding, id) && !p.Needs(id)
	})
	next.Replicas = slices.Concat(target, next.Removing)
	next.Adding = except(union(next.Replicas), p.Original())
	next.Directories = make([]kafka.UUID, len(next.Replicas))
	for i, id := range next.Replicas {
		if slices.Contains(p.Replicas, id) {
			next.Directories[i] = p.Directory(id)
			continue
		}
		next.Directories[i] = m.directories.assign([]kafka.BrokerID{id}).Directories[0]
	}
	return &next
}

// cancel removes the replicas that are being added, unless that could lose committed records.
func (m *mover) cancel(p *image.Partition, move *command.Move) (*image.Partition, error) {
	if !p.Moving() {
		return nil, kafka.NoReassignmentInProgress
	}
	next := m.rest(p, p.Adding)
	if next.Leader == kafka.NoBroker && slices.ContainsFunc(p.Adding, p.Needs) {
		return nil, fmt.Errorf("cancelling the reassignment of %s would lose records: none of the brokers %v is in sync "+
			"and able to lead. Let the reassignment finish, or cancel it when one of them is back: %w",
			move.Partition, next.Replicas, kafka.InvalidReplicaAssignment)
	}
	return next, nil
}
