package link

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// update calls plan with the current link and the named topics (all if names is empty), and proposes the command that
// it returns.
func (t *task) update(ctx context.Context, names []string, plan func(image.Link, []image.TopicInfo) command.ChangeLink,
) error {
	leave, err := t.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	img := t.Metadata.Image()
	link, found := img.Link(t.name)
	if !found {
		return noLink(t.name)
	}
	topics, err := t.named(img, names)
	if err != nil {
		return err
	}
	return t.propose(ctx, plan(*link, topics))
}

func (t *task) pause(ctx context.Context, change Change) (paused []string, err error) {
	collecting, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	copying := inState(t.Metadata.Image().LinkTopics(t.name), image.LinkCopying)
	// Save the source's end offsets, which leaders forget when a topic is paused.
	t.describeTopics(copying, t.collect(collecting, copying, ReportRequest{}))
	err = t.update(ctx, change.Topics, func(link image.Link, topics []image.TopicInfo) (cmd command.ChangeLink) {
		if len(change.Topics) == 0 && link.Active() {
			link.Paused, cmd.Link = true, &link
		}
		for _, topic := range inState(topics, image.LinkCopying) {
			paused, cmd.Topics = append(paused, topic.Name), append(cmd.Topics, changeTo(topic, image.LinkPaused, ""))
		}
		return cmd
	})
	return paused, err
}

// delete removes the link, and returns its topics that were not promoted. Those topics stay read-only, and retention is
// not applied to them.
func (t *task) delete(ctx context.Context) (left []string, err error) {
	if len(inState(t.Metadata.Image().LinkTopics(t.name), image.LinkOpen)) > 0 {
		syncing, cancel := context.WithTimeout(ctx, sourceTimeout)
		defer cancel()
		if err := t.SyncGroups(syncing, t.name, nil); err != nil {
			return nil, fmt.Errorf("the link was not deleted, because the offsets of its groups are not final yet: %w", err)
		}
		if err := t.ReserveSchemaIDs(syncing, t.name); err != nil {
			return nil, fmt.Errorf("the link was not deleted, because the ids of lost schemas are not reserved yet: %w", err)
		}
	}
	err = t.update(ctx, nil, func(link image.Link, topics []image.TopicInfo) command.ChangeLink {
		cmd := command.ChangeLink{Link: &link, Delete: true}
		for _, topic := range inState(topics, image.LinkOpen) {
			cmd.Topics = append(cmd.Topics, command.LinkChange{ID: topic.ID, Revision: topic.Link.Revision})
		}
		for _, topic := range inState(topics, image.LinkCopying, image.LinkPaused) {
			cmd.Topics = append(cmd.Topics, changeTo(topic, image.LinkStopped, image.StopLinkDeleted))
		}
		left = namesOf(inState(topics, image.LinkCopying, image.LinkPaused, image.LinkStopped))
		return cmd
	})
	return left, err
}
