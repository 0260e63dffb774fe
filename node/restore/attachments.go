package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// checkDetached rejects a restore into a read replica of one of the clusters that have written a topic.
func checkDetached(img *image.Image, origins []kafka.UUID) error {
	for _, a := range img.Attachments() {
		if slices.Contains(origins, a.Cluster) || slices.Contains(origins, a.Current) {
			return fmt.Errorf("this node is a read replica of cluster %[1]s: run `firn tier detach %[1]s` first, or "+
				"restore into other directories", a.Cluster.Hex())
		}
	}
	return nil
}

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
