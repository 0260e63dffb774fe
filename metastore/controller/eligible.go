package controller

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// eligible returns the eligible leader replicas for a new ISR (KIP-966). Nothing is committed while the ISR is below
// the minimum, so a replica that leaves it then still has every committed record.
func eligible(p *image.Partition, isr []kafka.BrokerID) []kafka.BrokerID {
	if len(isr) >= p.Minimum() {
		return nil
	}
	var left []kafka.BrokerID
	for _, id := range p.Replicas {
		if !slices.Contains(isr, id) && p.CountsOn(id) {
			left = append(left, id)
		}
	}
	return left
}

// Minimums returns changes that set each partition's MinISR to its topic's min.insync.replicas, which resolve returns.
// The value is capped at the number of replicas not being added, so that a replica that is catching up cannot block
// writes. Lowering it clears the eligible replicas, because the leader can then commit records that they lack. It
// therefore waits while one of them may still be needed as the leader. If resolve returns 0, the partition's
// DefaultMinimum applies.
func Minimums(
	img *image.Image, resolve func(image.TopicInfo) int32, only ...kafka.TopicIDPartition,
) []command.PartitionChange {
	var changes []command.PartitionChange
	resolve = onceForEach(resolve)
	for topic, p := range among(img, only) {
		if len(p.Replicas) == 1 && p.MinISR <= 1 {
			continue // fast path for unreplicated partitions, without a settings lookup
		}
		minimum := min(cmp.Or(resolve(topic), p.DefaultMinimum()), int32(len(p.Replicas)-len(p.Adding)))
		lowers := int(minimum) < p.Minimum()
		if minimum == p.MinISR || lowers && p.Leader == kafka.NoBroker && len(p.Eligible) > 0 {
			continue
		}
		change := keep(p.Partition)
		change.Partition, change.MinISR = p.ID, minimum
		if lowers {
			change.Eligible = nil
		}
		changes = append(changes, change)
	}
	return changes
}

// keep returns a change that preserves the partition's current state, for the caller to modify.
func keep(p *image.Partition) command.PartitionChange {
	return command.PartitionChange{
		PartitionEpoch: p.PartitionEpoch, Leader: p.Leader, LeaderEpoch: p.Epoch, ISR: p.ISR, Eligible: p.Eligible,
		Witnesses: p.Witnesses, Restarted: p.Restarted,
	}
}
