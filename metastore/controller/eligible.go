package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// eligible are the replicas that lack nothing committed although they are not in sync next (KIP-966): while fewer than
// the minimum are in sync nothing more is committed, so that whoever has had everything until then still has it.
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

// Minimums gives partitions the minimum in sync that their topics have by now, which resolve tells. It is capped at the
// replicas that are not just being added: one that still copies must not stop the writes. A lower minimum lets leaders
// commit what the eligible replicas may lack, so that those are eligible no longer.
func Minimums(
	img *image.Image, resolve func(image.TopicInfo) int32, only ...kafka.TopicIDPartition,
) []command.PartitionChange {
	if img.FeatureLevel(command.Feature) == 0 {
		return nil
	}
	var changes []command.PartitionChange
	resolve = onceForEach(resolve)
	for topic, p := range among(img, only) {
		if len(p.Replicas) == 1 && p.MinISR <= 1 {
			continue // as almost all are where nothing is replicated: no settings are looked up
		}
		minimum := min(max(1, resolve(topic)), int32(len(p.Replicas)-len(p.Adding)))
		if minimum == p.MinISR {
			continue
		}
		change := keep(p.Partition)
		change.Partition, change.MinISR = p.ID, minimum
		if int(minimum) < p.Minimum() {
			change.Eligible = nil
		}
		changes = append(changes, change)
	}
	return changes
}

// keep is a change that leaves everything as it is.
func keep(p *image.Partition) command.PartitionChange {
	return command.PartitionChange{
		PartitionEpoch: p.PartitionEpoch, Leader: p.Leader, LeaderEpoch: p.Epoch, ISR: p.ISR, Eligible: p.Eligible,
		Witnesses: p.Witnesses, Restarted: p.Restarted,
	}
}
