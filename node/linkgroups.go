package node

import (
	"context"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/groups"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

func (p *partitions) sourceOf(l *image.Link) *source.Client {
	return p.sources.For(source.Link{Name: l.Name, Addresses: l.Bootstrap, ClusterID: l.SourceCluster})
}

func newLinkGroups(b *base.Base, p *partitions) *groups.Follower {
	return groups.New(groups.Options{
		Logger: b.Logger, Metadata: b.Meta, Brokers: p.questions, Source: p.sourceOf, Poll: b.Config.Links.Poll, Now: b.Now,
		Coordinator: func() *group.Coordinator { return p.coordinators.Groups },
	})
}

func newLinkSecurity(b *base.Base, p *partitions) link.SecurityCopier {
	return link.SecurityCopier{Logger: b.Logger, Metadata: b.Meta, Source: p.sourceOf, Policy: b.Config.Authorization}
}

// RestoreCopiedOffsets restores the committed offsets that a link had copied from its source for the group id. n must
// come from StartRestored, and be the group's coordinator.
func RestoreCopiedOffsets(ctx context.Context, n *Node, id string, offsets []checkpoint.Offset) error {
	copies := make([]group.Committed, len(offsets))
	for i, offset := range offsets {
		// Look the topic up by name, because a topic that is restored empty gets a new id.
		topic, _ := n.base.Meta.Image().TopicInfo(offset.Topic)
		copies[i] = group.Committed{
			TopicPartition: kafka.TopicPartition{Topic: offset.Topic, Partition: offset.Partition}, Group: id,
			TopicID: topic.ID, Offset: offset.Offset, LeaderEpoch: offset.LeaderEpoch, Metadata: offset.Metadata,
		}
	}
	return n.partitions.coordinators.Groups.RestoreCopies(ctx, id, copies)
}
