package link

import (
	"context"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Preview describes which of its source's topics a link would copy or skip.
type Preview struct {
	Topics  []PreviewTopic
	Skipped []Skipped
}

// PreviewTopic is a topic that a link copies or would copy.
type PreviewTopic struct {
	From     *source.Topic
	Source   source.Result[map[string]source.Config]
	Configs  map[string]string // the topic's overrides in this cluster
	Rejected []string          // settings of the source that are not copied
	Replicas int
}

// Validate returns the error with which a new link would be rejected before its source is contacted.
func (s *Service) Validate(link *image.Link) error {
	_, err := s.options.checkNew(link)
	return err
}

// Preview reports what a poll of the source would do, without changing anything. It works on any node, and the link
// need not exist.
func (s *Service) Preview(ctx context.Context, link image.Link, client *source.Client, metadata *source.Metadata,
) (preview Preview) {
	p := &pass{task: newTask(&s.options, link.Name), img: s.options.Metadata.Image(), link: &link, metadata: metadata}
	p.client, link.SourceCluster = client, metadata.ClusterID
	fresh, existing := p.sortNew()
	continued := p.previewExisting(ctx, existing)
	names := namesOf(continued)
	for _, from := range fresh {
		names = append(names, from.Name)
	}
	configs, img := client.Configs(ctx, names), p.img
	for _, from := range fresh {
		planned, next, err := p.planNew(img, from, configs[from.Name], kafka.TopicID{})
		if err != nil {
			p.skip(from.Name, err)
			continue
		}
		topic := PreviewTopic{From: from, Source: configs[from.Name], Configs: planned.Configs}
		_, topic.Rejected = CopiedConfigs(from.Name, topic.Source.Value, link.Keep, p.Settings(p.img))
		topic.Replicas = len(planned.Partitions[0].Replicas)
		preview.Topics, img = append(preview.Topics, topic), next
	}
	for _, topic := range continued {
		preview.Topics = append(preview.Topics, p.previewContinued(topic, configs[topic.Name]))
	}
	preview.Skipped = p.skipped
	return preview
}

// previewExisting returns the existing topics that the link would adopt, and the linked topics that it can go on
// copying.
func (p *pass) previewExisting(ctx context.Context, existing []image.TopicInfo) (continued []image.TopicInfo) {
	for _, topic := range existing {
		if _, err := p.examine(ctx, topic, p.metadata.Topic(topic.Name)); err != nil {
			p.skip(topic.Name, err)
		} else {
			continued = append(continued, topic)
		}
	}
	for _, topic := range p.img.LinkTopics(p.name) {
		switch from := p.metadata.Topic(topic.Name); {
		case !topic.Linked() || topic.Link.Reason == image.StopLinkDeleted:
		case topic.Link.Is(image.LinkStopped):
			p.skip(topic.Name, conflictError(stopText(topic.Link.Reason)))
		case from == nil || replaced(topic, from):
			p.skip(topic.Name, conflictError("the source has deleted it, or the link's user may no longer describe it"))
		default:
			continued = append(continued, topic)
		}
	}
	return continued
}

func (p *pass) previewContinued(topic image.TopicInfo, read sourceConfigs) PreviewTopic {
	first, _ := p.img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID})
	preview := PreviewTopic{
		From: p.metadata.Topic(topic.Name), Source: read, Configs: topic.Configs, Replicas: len(first.Target()),
	}
	var before, after map[string]string
	if topic.Link != nil {
		before = topic.Link.Configs
	}
	if read.Err == nil {
		after, preview.Rejected = CopiedConfigs(topic.Name, read.Value, p.link.Keep, p.Settings(p.img))
		preview.Configs = image.FollowConfigs(topic.Configs, before, after)
	}
	if topic.Link == nil || !topic.Link.Keep {
		preview.Configs = image.FollowConfigs(ownConfigs(topic.Name, p.link.Keep), nil, preview.Configs)
	}
	return preview
}
