package coordination

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// SavedOffsets stores the offsets of deleted topics; metastore.Store does.
type SavedOffsets interface {
	Image() *image.Image
	SavedOffsets(topic kafka.TopicID) ([]command.SavedGroup, error)
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// undo implements group.Undo with the metadata.
type undo struct {
	store  SavedOffsets
	logger *slog.Logger
	// byTopic has the saved offsets of the topics that have come back. Only apply uses it.
	byTopic  map[kafka.TopicID][]group.Committed
	returned atomic.Pointer[map[string][]group.Committed]
}

// apply follows the metadata, and reports whether a topic has come back or has offsets to commit.
func (u *undo) apply(img *image.Image, delta image.Delta) (sweep bool) {
	changed := delta.DeletedChanged
	if delta.Reset {
		clear(u.byTopic)
		for topic := range img.Headings() {
			if topic.FirstEpoch > 0 {
				changed = append(slices.Clip(changed), topic.ID)
			}
		}
	}
	for _, topic := range delta.TopicsDeleted {
		if len(u.byTopic[topic.ID]) > 0 {
			changed = append(slices.Clip(changed), topic.ID)
		}
	}
	if len(changed) == 0 && !delta.Reset {
		return false
	}
	for _, id := range changed {
		delete(u.byTopic, id)
		if topic, exists := img.HeadingByID(id); exists {
			u.load(topic)
			sweep = sweep || len(delta.TopicsCreated) > 0 || delta.Reset || len(u.byTopic[id]) > 0
		}
	}
	returned := map[string][]group.Committed{}
	for _, offsets := range u.byTopic {
		for _, offset := range offsets {
			returned[offset.Group] = append(returned[offset.Group], offset)
		}
	}
	u.returned.Store(&returned)
	return sweep
}

func (u *undo) load(topic image.Heading) {
	groups, err := u.store.SavedOffsets(topic.ID)
	if err != nil {
		u.logger.Error("failed to read the committed offsets of a topic that was brought back", "topic", topic.Name,
			"err", err)
	}
	for _, of := range groups {
		for _, offset := range of.Offsets {
			u.byTopic[topic.ID] = append(u.byTopic[topic.ID], group.Committed{
				TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: offset.Partition}, Group: of.Name,
				TopicID: topic.ID, Offset: offset.Offset, LeaderEpoch: offset.LeaderEpoch, Metadata: offset.Metadata,
				ExpiresAt: offset.ExpiresAt,
			})
		}
	}
}

// Keeps implements group.Undo. An offset without a topic id belongs to the topic of its name that was deleted last.
func (u *undo) Keeps(name string, id kafka.TopicID) (kafka.TopicID, bool) {
	img := u.store.Image()
	if !id.IsZero() {
		_, deleted := img.Deleted(id)
		_, returned := img.HeadingByID(id)
		return id, deleted || returned
	}
	newest := uint64(0)
	for deleted := range img.DeletedTopics() {
		if deleted.Topic.Name == name && deleted.Index > newest {
			id, newest = deleted.Topic.ID, deleted.Index
		}
	}
	return id, newest > 0
}

// Returned implements group.Undo.
func (u *undo) Returned() map[string][]group.Committed {
	if returned := u.returned.Load(); returned != nil {
		return *returned
	}
	return nil
}

// Save implements group.Undo.
func (u *undo) Save(ctx context.Context, offsets []group.Committed) error {
	return u.propose(ctx, offsets, true)
}

// Forget implements group.Undo.
func (u *undo) Forget(ctx context.Context, offsets []group.Committed) error {
	return u.propose(ctx, offsets, false)
}

func (u *undo) propose(ctx context.Context, offsets []group.Committed, save bool) error {
	var topics []kafka.TopicID
	byTopic := map[kafka.TopicID][]command.SavedGroup{}
	for _, offset := range offsets {
		groups := byTopic[offset.TopicID]
		if len(groups) == 0 {
			topics = append(topics, offset.TopicID)
		}
		if len(groups) == 0 || groups[len(groups)-1].Name != offset.Group {
			groups = append(groups, command.SavedGroup{Name: offset.Group})
		}
		if last := &groups[len(groups)-1]; save {
			last.Offsets = append(last.Offsets, command.SavedOffset{
				Partition: offset.Partition, Offset: offset.Offset, LeaderEpoch: offset.LeaderEpoch, Metadata: offset.Metadata,
				ExpiresAt: offset.ExpiresAt,
			})
		}
		byTopic[offset.TopicID] = groups
	}
	for _, topic := range topics {
		for _, cmd := range command.SplitSaveOffsets(topic, byTopic[topic]) {
			if _, err := u.store.Propose(ctx, cmd); err != nil {
				return err
			}
		}
	}
	return nil
}
