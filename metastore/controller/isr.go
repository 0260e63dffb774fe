package controller

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// ISRDecision is the controller's decision on a leader's ISR changes.
type ISRDecision struct {
	Changes []command.PartitionChange
	// Offline lists the replicated partitions whose log on the requesting broker is offline, and that either had no leader
	// or were led by that broker as their only in-sync or eligible replica.
	Offline    []kafka.TopicIDPartition
	requests   []int   // for each change, the index of its request
	rejections []error // for each request, its error or nil
}

// ChangeISR accepts or rejects each of a broker's requests for ISR changes. It fails as a whole if epoch is not the
// broker's current broker epoch.
func ChangeISR(img *image.Image, broker kafka.BrokerID, epoch int64, requests []command.ISRChange,
) (ISRDecision, error) {
	registered, known := img.Broker(broker)
	if !known || registered.Epoch != epoch {
		return ISRDecision{}, fmt.Errorf("broker %d has no registration with epoch %d: %w",
			broker, epoch, kafka.StaleBrokerEpoch)
	}
	decision := ISRDecision{rejections: make([]error, len(requests))}
	for i := range requests {
		change, err := grant(img, broker, &requests[i])
		if p, found := img.PartitionByID(requests[i].Partition); found && requests[i].Offline() && strands(p, registered) {
			decision.Offline = append(decision.Offline, requests[i].Partition)
			if err != nil {
				change, err = stepDown(p, requests[i].Partition)
			}
		}
		if err != nil {
			decision.rejections[i] = err
			continue
		}
		decision.requests, decision.Changes = append(decision.requests, i), append(decision.Changes, change)
	}
	return decision, nil
}

// grant validates an ISR request and returns the resulting change. An empty ISR is a resignation, which any replica
// sends if it cannot use its log. A resignation with a negative PartitionEpoch is conditional: it applies only if the
// current partition epoch is ^PartitionEpoch.
func grant(img *image.Image, broker kafka.BrokerID, request *command.ISRChange) (command.PartitionChange, error) {
	if len(request.ISR) == 0 {
		if p, found := img.PartitionByID(request.Partition); found && request.PartitionEpoch < 0 &&
			p.PartitionEpoch != ^request.PartitionEpoch {
			return command.PartitionChange{}, fmt.Errorf("%s has changed since its replica on broker %d resigned: %w",
				request.Partition, broker, kafka.InvalidUpdateVersion)
		}
		return resign(img, broker, request.Partition)
	}
	if err := checkISRChange(img, broker, request); err != nil {
		return command.PartitionChange{}, err
	}
	p, _ := img.PartitionByID(request.Partition)
	isr := make([]kafka.BrokerID, len(request.ISR))
	for i, member := range request.ISR {
		isr[i] = member.ID
	}
	return command.PartitionChange{
		Partition: request.Partition, PartitionEpoch: p.PartitionEpoch, Leader: p.Leader, LeaderEpoch: p.Epoch, ISR: isr,
		Eligible: eligible(p, isr),
	}, nil
}

// Results returns an error for each request, or nil if it was applied. outdated holds the indexes of the changes that
// the state machine skipped as stale.
func (d *ISRDecision) Results(outdated []int) []error {
	for _, number := range outdated {
		d.rejections[d.requests[number]] = fmt.Errorf("the partition has changed in the meantime: %w",
			kafka.InvalidUpdateVersion)
	}
	return d.rejections
}

// checkISRChange validates a request, with the errors of Kafka's AlterPartition.
func checkISRChange(img *image.Image, broker kafka.BrokerID, request *command.ISRChange) error {
	topic, found := img.TopicInfoByID(request.Partition.ID)
	if !found {
		return fmt.Errorf("topic %s: %w", request.Partition.ID, kafka.UnknownTopicID)
	}
	p, found := img.PartitionByID(request.Partition)
	name := kafka.TopicPartition{Topic: topic.Name, Partition: request.Partition.Partition}
	switch {
	case !found:
		return fmt.Errorf("partition %s: %w", name, kafka.UnknownTopicOrPartition)
	case request.LeaderEpoch > p.Epoch || request.PartitionEpoch > p.PartitionEpoch:
		return fmt.Errorf("broker %d has newer state for %s than this controller: %w", broker, name, kafka.NotController)
	case request.LeaderEpoch < p.Epoch:
		return fmt.Errorf("%s has leader epoch %d, not %d: %w", name, p.Epoch, request.LeaderEpoch, kafka.FencedLeaderEpoch)
	case broker != p.Leader:
		return fmt.Errorf("broker %d is not the leader of %s: %w", broker, name, kafka.InvalidRequest)
	case request.PartitionEpoch < p.PartitionEpoch:
		return fmt.Errorf("%s has partition epoch %d, not %d: %w",
			name, p.PartitionEpoch, request.PartitionEpoch, kafka.InvalidUpdateVersion)
	}
	if err := checkMembers(p, request.ISR); err != nil {
		return fmt.Errorf("ISR of %s: %w", name, err)
	}
	for _, member := range request.ISR {
		if err := checkEntry(img, p, member); err != nil {
			return fmt.Errorf("ISR of %s: %w", name, err)
		}
	}
	return nil
}

// checkMembers rejects an ISR that has duplicates or non-replicas, or lacks the leader.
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

// checkEntry rejects a new ISR member that is fenced or shutting down (KIP-841), has registered again since it caught
// up (KIP-903), has lost its log directory, or is barred as unhealthy. Existing members are not checked.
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
	case broker.Unhealthy() && p.BarsUnhealthy():
		return fmt.Errorf("broker %d is unhealthy (%s): %w", member.ID, broker.Sickness, kafka.IneligibleReplica)
	case broker.Epoch != member.Epoch && !breakage.StaleISR:
		return fmt.Errorf("broker %d has re-registered with epoch %d, after epoch %d: %w",
			member.ID, broker.Epoch, member.Epoch, kafka.IneligibleReplica)
	case !broker.Serves(p.Directory(member.ID)):
		return fmt.Errorf("broker %d has lost its log directory: %w", member.ID, kafka.IneligibleReplica)
	}
	return nil
}
