package restore

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// restoreAttachment brings back an attachment and its topics without contacting the source. They are served once the
// restored node has read the source's checkpoint.
func restoreAttachment(ctx context.Context, b *base.Base, a checkpoint.Attachment) error {
	if _, err := b.Meta.Propose(ctx, a.Attach); err != nil {
		return err
	}
	for topics := range slices.Chunk(a.Attached, maxRestored) {
		for i := range topics {
			topics[i].Brokers = []kafka.BrokerID{b.Config.NodeID}
		}
		stored, _ := b.Meta.Image().Attachment(a.Cluster)
		_, err := b.Meta.Propose(ctx, command.FollowSource{
			Cluster: a.Cluster, Revision: stored.Revision, Current: a.Cluster, Topics: topics,
		})
		if err != nil {
			return err
		}
	}
	return nil
}
