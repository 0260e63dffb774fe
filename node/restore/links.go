package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// restoreLinks brings back the links, paused.
func (r *restoration) restoreLinks(ctx context.Context, b *base.Base) error {
	for _, stored := range r.plan.Links {
		link := *stored
		link.Paused, link.Revision = !link.Promoted, 0
		if _, err := b.Meta.Propose(ctx, command.ChangeLink{Link: &link}); err != nil {
			return fmt.Errorf("restore link %s: %w", link.Name, err)
		}
	}
	return nil
}

// restoreTopicLink gives a restored topic its link state.
func (r *restoration) restoreTopicLink(ctx context.Context, b *base.Base, topic *plan.Topic) error {
	link := r.plan.TopicLinks[topic.ID].Recovered()
	if link == nil {
		return nil
	}
	restored, _ := b.Meta.Image().Heading(topic.Name) // it has a new id if it was not tiered
	change := command.LinkChange{ID: restored.ID, Link: link}
	for i := range link.Cuts {
		cut, end := &link.Cuts[i], int64(0)
		if topic.Tiered && i < len(topic.Partitions) {
			end = topic.Partitions[i].End
		}
		if end < cut.Offset { // new records follow the restored end, where other transactions may be open
			cut.Offset, cut.Commit = end, nil
		}
		change.Epochs = append(change.Epochs, cut.Epoch)
	}
	_, err := b.Meta.Propose(ctx, command.ChangeLink{Topics: []command.LinkChange{change}})
	return err
}
