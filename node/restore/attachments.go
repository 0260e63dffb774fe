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
	plan "github.com/firnlog/firn/tiering/restore"
)

// checkDetached returns an error if the target node is a read replica of any of origins, the clusters that wrote the
// topic being restored.
func checkDetached(img *image.Image, origins []kafka.UUID) error {
	for _, a := range img.Attachments() {
		if slices.Contains(origins, a.Cluster) || slices.Contains(origins, a.Current) {
			return fmt.Errorf("this node is a read replica of cluster %[1]s: run `firn tier detach %[1]s` first, or "+
				"restore into other directories", a.Cluster.Hex())
		}
	}
	return nil
}

// restoreAttachment restores a read replica's attachment and its topics without contacting the source. The topics are
// served once the restored node has read the source's checkpoint.
func restoreAttachment(ctx context.Context, b *base.Base, a checkpoint.Attachment) error {
	return restoreTarget(ctx, b, &plan.Plan{Attachments: []checkpoint.Attachment{a}}).restore(attachmentsStep)
}

// detachOutdated detaches the source clusters that are attached in the surviving node's metadata but not in the
// checkpoint. This frees the names of their topics.
func (c *recovery) detachOutdated() error {
	for _, a := range c.survived.Attachments() {
		same := func(b checkpoint.Attachment) bool { return a.Cluster == b.Cluster && a.Prefix == b.Prefix }
		if slices.ContainsFunc(c.found.Attachments, same) {
			continue
		}
		if err := c.apply(command.Detach{Cluster: a.Cluster}); err != nil {
			return err
		}
		c.report.warn("The lost nodes had detached cluster %s. The recovery repeats that.", a.Cluster.Hex())
	}
	return nil
}

// takeAttachments restores the attachments of a read replica, and their topics. It removes no topics: the source's next
// checkpoint decides which exist.
func takeAttachments(t *target) error {
	for _, a := range t.from.Attachments {
		if err := t.apply(a.Attach); err != nil {
			return err
		}
		for topics := range slices.Chunk(a.Attached, maxRestored) {
			if err := t.takeAttached(a.Cluster, topics); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *target) takeAttached(source kafka.UUID, topics []command.AttachedTopic) error {
	for i := range topics {
		topics[i].Brokers = t.brokers
	}
	stored, _ := t.image().Attachment(source)
	err := t.apply(command.FollowSource{
		Cluster: source, Revision: stored.Revision, Current: stored.Current, Topics: topics,
	})
	// Set the configs separately: FollowSource keeps the local settings of an existing topic.
	for i := 0; i < len(topics) && err == nil; i++ {
		if topic, _ := t.image().TopicInfoByID(topics[i].ID); topic.Source == source {
			err = t.apply(alterations(command.ResourceTopic, topic.Name, topic.Configs, topics[i].Configs)...)
		}
	}
	return err
}
