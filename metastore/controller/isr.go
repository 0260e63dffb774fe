package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// ISRDecision is what the controller makes of a leader's wishes.
type ISRDecision struct {
	Changes []command.PartitionChange
	// Offline are the partitions that have no leader after the changes, and whose log on this broker is offline.
	Offline  []kafka.TopicIDPartition
	wishes   []int   // the number of the wish behind each change
	refusals []error // of each wish
}

// ChangeISR decides about what a broker wishes for the partitions that it leads. epoch is that of its registration.
func ChangeISR(img *image.Image, broker kafka.BrokerID, epoch int64, wishes []command.ISRWish) (ISRDecision, error) {
	registered, known := img.Broker(broker)
	if !known || registered.Epoch != epoch {
		return ISRDecision{}, fmt.Errorf("broker %d has no registration with epoch %d: %w",
			broker, epoch, kafka.StaleBrokerEpoch)
	}
	decision := ISRDecision{refusals: make([]error, len(wishes))}
	for i := range wishes {
		change, err := grant(img, broker, &wishes[i])
		if p, found := img.PartitionByID(wishes[i].Partition); found && wishes[i].Offline() && strands(p, registered) {
			decision.Offline = append(decision.Offline, wishes[i].Partition)
			if err != nil {
				change, err = stepDown(p, wishes[i].Partition)
			}
		}
		if err != nil {
			decision.refusals[i] = err
			continue
		}
		decision.wishes, decision.Changes = append(decision.wishes, i), append(decision.Changes, change)
	}
	return decision, nil
}

// grant gives the change that a wish asks for. By one without members any replica says that it cannot use its log.
func grant(img *image.Image, broker kafka.BrokerID, wish *command.ISRWish) (command.PartitionChange, error) {
	if len(wish.ISR) == 0 {
		return resign(img, broker, wish.Partition)
	}
	if err := checkWish(img, broker, wish); err != nil {
		return command.PartitionChange{}, err
	}
	p, _ := img.PartitionByID(wish.Partition)
	isr := make([]kafka.BrokerID, len(wish.ISR))
	for i, member := range wish.ISR {
		isr[i] = member.ID
	}
	return command.PartitionChange{
		Partition: wish.Partition, PartitionEpoch: p.PartitionEpoch, Leader: p.Leader, LeaderEpoch: p.Epoch, ISR: isr,
		Eligible: eligible(p, isr),
	}, nil
}

// Results gives an error for each wish, nil if it came true. outdated are the numbers of the changes that did not hold
// any more when they were to take effect.
func (d *ISRDecision) Results(outdated []int) []error {
	for _, number := range outdated {
		d.refusals[d.wishes[number]] = fmt.Errorf("the partition has changed in the meantime: %w", kafka.InvalidUpdateVersion)
	}
	return d.refusals
}

// checkWish gives the error that Kafka's controller answers to AlterPartition.
func checkWish(img *image.Image, broker kafka.BrokerID, wish *command.ISRWish) error {
	topic, found := img.HeadingByID(wish.Partition.ID)
	if !found {
		return fmt.Errorf("topic %s: %w", wish.Partition.ID, kafka.UnknownTopicID)
	}
	p, found := img.PartitionByID(wish.Partition)
	name := kafka.TopicPartition{Topic: topic.Name, Partition: wish.Partition.Partition}
	switch {
	case !found:
		return fmt.Errorf("partition %s: %w", name, kafka.UnknownTopicOrPartition)
	case wish.LeaderEpoch > p.Epoch || wish.PartitionEpoch > p.PartitionEpoch:
		return fmt.Errorf("broker %d has newer state for %s than this controller: %w", broker, name, kafka.NotController)
	case wish.LeaderEpoch < p.Epoch:
		return fmt.Errorf("%s has leader epoch %d, not %d: %w", name, p.Epoch, wish.LeaderEpoch, kafka.FencedLeaderEpoch)
	case broker != p.Leader:
		return fmt.Errorf("broker %d is not the leader of %s: %w", broker, name, kafka.InvalidRequest)
	case wish.PartitionEpoch < p.PartitionEpoch:
		return fmt.Errorf("%s has partition epoch %d, not %d: %w",
			name, p.PartitionEpoch, wish.PartitionEpoch, kafka.InvalidUpdateVersion)
	}
	if err := checkMembers(p, wish.ISR); err != nil {
		return fmt.Errorf("ISR of %s: %w", name, err)
	}
	for _, member := range wish.ISR {
		if err := checkEntry(img, p, member); err != nil {
			return fmt.Errorf("ISR of %s: %w", name, err)
		}
	}
	return nil
}

// checkMembers refuses what no leader of the partition can mean.
func checkMembers(p *image.Partition, isr []command.ISRMember) error {
	leads := false
	for i, member := range isr {
		if !slices.Contains(p.Replicas, member.ID) {
			return fmt.Errorf("broker %d has no replica: %w", member.ID, kafka.InvalidRequest)
		}
		if slices.ContainsFunc(isr[:i], func(other command.ISRMember) bool { return other.ID == member.ID }) {
			return fmt.Errorf("broker %d is listed twice: %w", member.ID, kafka.InvalidRequest)
		}
		leads = leads || member.ID == p.Leader
	}
	if !leads {
		return fmt.Errorf("leader %d is missing: %w", p.Leader, kafka.InvalidRequest)
	}
	return nil
}

// checkEntry refuses who enters while it is away or about to stop (KIP-841), or has been registered again since it has
// proved that it is in sync (KIP-903). Who is in sync already stays as long as the controller has not taken it out.
func checkEntry(img *image.Image, p *image.Partition, member command.ISRMember) error {
	if slices.Contains(p.ISR, member.ID) {
		return nil
	}
	broker, known := img.Broker(member.ID)
	switch {
	case !known:
		return fmt.Errorf("broker %d is not registered: %w", member.ID, kafka.IneligibleReplica)
	case broker.Fenced:
		return fmt.Errorf("broker %d is fenced: %w", member.ID, kafka.IneligibleReplica)
	case broker.Stopping:
		return fmt.Errorf("broker %d is shutting down: %w", member.ID, kafka.IneligibleReplica)
	case broker.Sick() && p.BarsSick():
		return fmt.Errorf("broker %d is unhealthy (%s): %w", member.ID, broker.Sickness, kafka.IneligibleReplica)
	case broker.Epoch != member.Epoch && !breakage.StaleISR:
		return fmt.Errorf("broker %d has re-registered with epoch %d, after epoch %d: %w",
			member.ID, broker.Epoch, member.Epoch, kafka.IneligibleReplica)
	case !broker.Serves(p.Directory(member.ID)):
		return fmt.Errorf("broker %d has lost its log directory: %w", member.ID, kafka.IneligibleReplica)
	}
	return nil
}
