package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// PassReplaced raises a plan's offsets, leader epochs, producer ids and schema ids above those used by clusters that
// were restored earlier from the same cluster. It examines every cluster in the bucket, because the takeover claim
// names only the latest of them.
func (s Succession) PassReplaced(ctx context.Context, bucket objectstore.Bucket, plan *Plan) error {
	claims, err := checkpoint.Claims(ctx, bucket, plan.Cluster)
	if err != nil || len(claims) == 0 {
		return err
	}
	clusters, err := checkpoint.Clusters(ctx, bucket)
	if err != nil {
		return err
	}
	for _, cluster := range clusters {
		if cluster == plan.Cluster || cluster == s.Into {
			continue
		}
		read, err := checkpoint.Read(ctx, bucket, cluster)
		if err == nil {
			plan.pass(read)
			continue
		}
		if errors.Is(err, objectstore.ErrArchived) && plan.descendsFrom(cluster) {
			continue
		}
		if errors.Is(err, objectstore.ErrArchived) && s.AllowDamaged {
			plan.unreadableSuccessor = true
			continue
		}
		if !errors.Is(err, checkpoint.ErrNone) {
			return err
		}
		if cluster == s.TakeOver {
			ran, err := HasState(ctx, bucket, cluster)
			if err != nil {
				return err
			}
			plan.unreadableSuccessor = plan.unreadableSuccessor || ran
		}
	}
	return nil
}

// descendsFrom reports whether the plan's cluster has restored a topic from the given one, directly or not.
func (p *Plan) descendsFrom(cluster kafka.UUID) bool {
	for topic := range p.allTopics() {
		if slices.Contains(topic.Origins, cluster) {
			return true
		}
	}
	return false
}

// pass raises the plan's offsets, epochs and ids above those in another cluster's checkpoint, if that cluster restored
// any of the same topics from the plan's cluster.
func (p *Plan) pass(other *checkpoint.Checkpoint) {
	topics, succeeds := topicsOf(other), false
	for topic := range p.allTopics() {
		theirs := topics[topic.ID]
		if theirs == nil || !slices.Contains(theirs.Origins, p.Cluster) {
			continue
		}
		succeeds = true
		if last := settings.RegistryLastID; settings.RegistryID(theirs.Configs, last) >
			settings.RegistryID(topic.Configs, last) {
			topic.Configs = with(topic.Configs, last, theirs.Configs[last])
		}
		for i := range min(len(topic.Partitions), len(theirs.Partitions)) {
			topic.Partitions[i].pass(&theirs.Partitions[i])
		}
	}
	if succeeds {
		p.noteCommitted(other)
		p.NextProducerID = max(p.NextProducerID, other.Root.NextProducerID+image.ProducerIDMargin)
		p.unreadableSuccessor = p.unreadableSuccessor || len(other.Damaged) > 0
	}
}

func (p *Partition) pass(theirs *checkpoint.Partition) {
	p.LeaderEpoch = max(p.LeaderEpoch, theirs.LeaderEpoch+epochs.Margin)
	p.Seen = max(p.Seen, theirs.End, theirs.Ceiling, theirs.Watermark.Offset)
	p.ReplacedMargin = max(p.ReplacedMargin, theirs.Watermark.Margin)
	if theirs.Watermark.Offset > theirs.Ceiling && theirs.Watermark != p.Watermark { // the other cluster accepted writes
		p.Replaced = appendUnrestored(p.Replaced, theirs.End, theirs.Ceiling, theirs.Watermark)
	}
}

// RepeatsRestore reports whether the plan's cluster was itself created by a restore, and has uploaded nothing since.
func (p *Plan) RepeatsRestore() bool {
	restored := false
	for topic := range p.allTopics() {
		restored = restored || slices.ContainsFunc(topic.Origins, func(id kafka.UUID) bool { return id != p.Cluster })
		for i := range topic.Partitions {
			for _, item := range topic.Partitions[i].Items {
				if item.Summary().Origin() == len(topic.Origins)-1 {
					return false
				}
			}
		}
	}
	return restored
}
