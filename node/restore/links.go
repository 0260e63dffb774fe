package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// restoreLinks restores the cluster links. Links that are not promoted are restored as paused.
func (r *restoration) restoreLinks(ctx context.Context, b *base.Base) error {
	return restoreTarget(ctx, b, r.plan).restore(linksStep)
}

// takeLinks restores the links, and pauses those that are not promoted. The checkpoint may have missed a promotion, and
// a running link would then drop the records that were written since.
func takeLinks(t *target) error {
	var commands []command.Command
	for _, link := range t.outdated().Links() {
		if !slices.ContainsFunc(t.from.Links, func(other *image.Link) bool { return other.Name == link.Name }) {
			commands = append(commands, command.ChangeLink{Link: link, Delete: true})
		}
	}
	for _, stored := range t.from.Links {
		link := *stored
		link.Paused, link.Revision = !link.Promoted, 0
		if before, found := t.image().Link(link.Name); found {
			link.Revision = before.Revision
		}
		commands = append(commands, command.ChangeLink{Link: &link})
	}
	return t.apply(commands...)
}

// restoreTopicLink restores the cluster link state of a topic, if the plan has any.
func (r *restoration) restoreTopicLink(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	link := r.plan.TopicLinks[topic.ID]
	if link == nil {
		return nil
	}
	ends := make([]int64, len(topic.Partitions))
	for i := range ends {
		ends[i] = topic.Partitions[i].End
	}
	restored, _ := b.Meta.Image().TopicInfo(topic.Name) // look it up by name: a topic that was not tiered gets a new id
	return restoreTarget(ctx, b, r.plan).takeLinkState(restored, link, ends)
}

func (c *recovery) takeLinkStates() error {
	img := c.image()
	for topic := range img.TopicInfos() {
		if err := c.takeLinkState(topic, c.found.TopicLinks[topic.ID], c.logEnds(topic.ID)); err != nil {
			return fmt.Errorf("topic %s: %w", topic.Name, err)
		}
	}
	for deleted := range img.DeletedTopics() {
		if link := c.found.TopicLinks[deleted.Topic.ID].Recovered(); link != nil {
			if err := c.left.SetDeletedLink(*deleted, link); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeLinkState replaces a topic's cluster link state, or removes it if link is nil. ends holds the end offset of each
// restored partition.
func (t *target) takeLinkState(topic image.TopicInfo, link *image.TopicLink, ends []int64) error {
	change := command.LinkChange{ID: topic.ID, Link: link.Recovered()}
	if topic.Link != nil {
		change.Revision = topic.Link.Revision
	} else if change.Link == nil {
		return nil
	}
	for i := 0; change.Link != nil && i < len(change.Link.Cuts); i++ {
		cut := &change.Link.Cuts[i]
		// If the restored log ends before the promotion offset, move the promotion back to the log's end. Drop its list of
		// transactions to commit, because different ones may be open there.
		if i < len(ends) && ends[i] < cut.Offset {
			cut.Offset, cut.Commit = ends[i], nil
		}
		change.Epochs = append(change.Epochs, cut.Epoch)
	}
	return t.apply(command.ChangeLink{Topics: []command.LinkChange{change}})
}
