package routes

import (
	"context"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/attach"
)

// attachStatusTimeout limits the wait for the controller's status of the attachments. Attached topics are served even
// while the controller is unreachable.
const attachStatusTimeout = 2 * time.Second

// Describe returns all attachments. Their lists of skipped topics include only the topics for which sees returns true.
func (a *Attachments) Describe(ctx context.Context, sees func(topic string) bool) []view.Attachment {
	ctx, cancel := context.WithTimeout(ctx, attachStatusTimeout)
	defer cancel()
	all := []view.Attachment{}
	statuses, err := a.Client.Status(ctx)
	if err != nil {
		for _, known := range a.Client.Controller.Image().Attachments() {
			shown := a.describe(attach.Status{
				Cluster: known.Cluster.Hex(), Current: known.Current.Hex(), URL: known.URL, Topics: known.Topics,
				Prefix: known.Prefix, CheckpointAt: known.CheckpointAt, TopicCount: -1, PartitionCount: -1, Bytes: -1,
			}, sees)
			shown.State, shown.Reason = view.AttachmentUnknown, "failed to reach the controller: "+err.Error()
			all = append(all, shown)
		}
	}
	for _, status := range append(statuses, a.Pending()...) {
		all = append(all, a.describe(status, sees))
	}
	return all
}

func (a *Attachments) describe(s attach.Status, sees func(topic string) bool) view.Attachment {
	shown := view.Attachment{
		Cluster: s.Cluster, Following: s.Current, URL: s.URL, Pattern: s.Topics, Prefix: s.Prefix,
		State: view.AttachmentFollowing, Reason: withoutAttachCode(s.Error),
		CheckpointAt: s.CheckpointAt, PolledAt: s.PolledAt,
		Topics: s.TopicCount, Partitions: s.PartitionCount, Bytes: s.Bytes, Skipped: []view.SkippedTopic{},
	}
	if s.NewerFormat {
		shown.State = view.AttachmentOutdated
	} else if s.Error != "" {
		shown.State = view.AttachmentFailing
	}
	img := a.Client.Controller.Image()
	for _, known := range img.Attachments() {
		if known.Cluster.Hex() == s.Cluster {
			_, shown.Schemas = img.SchemasTopic(known.Cluster)
		}
	}
	for _, skipped := range s.Skipped {
		if skipped.Topic != settings.RegistryTopic {
			skipped.Topic = s.Prefix + skipped.Topic
		}
		if sees(skipped.Topic) {
			shown.Skipped = append(shown.Skipped, view.SkippedTopic(skipped))
		}
	}
	return shown
}
