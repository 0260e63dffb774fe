package coordination

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// SavedOffsets stores the committed offsets of deleted topics. metastore.Store implements it.
type SavedOffsets interface {
	Image() *image.Image
	Latest() *image.Image
	SavedOffsets(topic kafka.TopicID) ([]command.SavedGroup, error)
	UndoEnds(topic kafka.TopicID) (atMs int64, offsets []int64, err error)
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// recoveredIndex is a lower bound on the metadata log index after a quorum recovery, and is used to detect one. After a
// recovery, any topic may have saved offsets, not only an undeleted one.
const recoveredIndex = 1 << 32

// undo saves the committed offsets of deleted topics in the metadata, and hands them back to the group coordinator when
// a deletion is undone. It implements group.Undo.
type undo struct {
	store       SavedOffsets
	recommitted func()
	returned    atomic.Pointer[group.Returned]
	applied     atomic.Pointer[image.Image] // the last image passed to apply; u.returned is at least as recent

	mu sync.Mutex // guards the fields below
	// byTopic holds the saved offsets to commit again, after an undone deletion or a quorum recovery. unread holds the
	// topics whose saved offsets could not be read.
	byTopic map[kafka.TopicID][]group.Committed
	unread  map[kafka.TopicID]unreadTopic
	ends    map[kafka.TopicID]group.Ends
}

type unreadTopic struct {
	topic image.TopicInfo
	err   error
}

func newUndo(store SavedOffsets, recommitted func()) *undo {
	u := &undo{
		store: store, recommitted: recommitted, byTopic: map[kafka.TopicID][]group.Committed{},
		unread: map[kafka.TopicID]unreadTopic{}, ends: map[kafka.TopicID]group.Ends{},
	}
	u.publish()
	u.applied.Store(image.Empty())
	return u
}

// apply reloads the saved offsets of the topics that a metadata change affects. It returns true if the group
// coordinator must recheck its offsets, because a topic was undeleted or has saved offsets to commit.
func (u *undo) apply(img *image.Image, delta image.Delta) (sweep bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	defer u.applied.Store(img)
	changed := delta.DeletedChanged
	if delta.Reset {
		clear(u.byTopic)
		clear(u.unread)
		clear(u.ends)
		for topic := range img.TopicInfos() {
			if topic.FirstEpoch > 0 || img.Index >= recoveredIndex {
				changed = append(slices.Clip(changed), topic.ID)
			}
		}
	}
	for _, topic := range delta.TopicsDeleted {
		if _, cameBack := u.ends[topic.ID]; cameBack || u.waits(topic.ID) {
			changed = append(slices.Clip(changed), topic.ID)
		}
	}
	if len(changed) == 0 && !delta.Reset {
		return false
	}
	for _, id := range changed {
		delete(u.byTopic, id)
		delete(u.unread, id)
		delete(u.ends, id)
		if topic, exists := img.TopicInfoByID(id); exists {
			u.load(topic)
			sweep = sweep || len(delta.TopicsCreated) > 0 || delta.Reset || u.waits(id)
		}
	}
	u.publish()
	return sweep
}

func (u *undo) waits(id kafka.TopicID) bool { return len(u.byTopic[id]) > 0 || u.unread[id].err != nil }

// readAgain retries the failed reads of saved offsets.
func (u *undo) readAgain() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.unread) == 0 {
		return
	}
	for _, failed := range slices.Collect(maps.Values(u.unread)) {
		delete(u.unread, failed.topic.ID)
		u.load(failed.topic)
	}
	u.publish()
}

func (u *undo) publish() {
	returned := &group.Returned{
		ByGroup: map[string][]group.Committed{}, Unread: map[string]error{}, Ends: map[string]group.Ends{},
	}
	for _, ends := range u.ends {
		returned.Ends[ends.Topic] = ends
	}
	for _, offsets := range u.byTopic {
		for _, offset := range offsets {
			returned.ByGroup[offset.Group] = append(returned.ByGroup[offset.Group], offset)
		}
	}
	for _, failed := range u.unread {
		returned.Unread[failed.topic.Name] = failed.err
	}
	u.returned.Store(returned)
}

func (u *undo) load(topic image.TopicInfo) {
	groups, err := u.store.SavedOffsets(topic.ID)
	ends := group.Ends{Topic: topic.Name, TopicID: topic.ID}
	if err == nil {
		ends.AtMs, ends.Offsets, err = u.store.UndoEnds(topic.ID)
	}
	if err != nil {
		u.unread[topic.ID] = unreadTopic{topic, err}
		return
	}
	if len(ends.Offsets) > 0 {
		u.ends[topic.ID] = ends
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

// Keeps reports whether the offsets of a deleted topic must be saved, and under which topic id. A zero id refers to the
// most recently deleted topic with the given name. It implements group.Undo.
func (u *undo) Keeps(name string, id kafka.TopicID) (kafka.TopicID, bool) {
	img := u.store.Image()
	if !id.IsZero() {
		_, deleted := img.Deleted(id)
		_, returned := img.TopicInfoByID(id)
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
func (u *undo) Returned() *group.Returned { return u.returned.Load() }

// Returning returns the names of the undeleted topics that apply has not processed yet. Clients can already see them,
// because apply runs only after their logs are created. It implements group.Undo.
func (u *undo) Returning() (names []string) {
	applied, latest := u.applied.Load(), u.store.Latest()
	if applied.Index >= latest.Index {
		return nil
	}
	for deleted := range applied.DeletedTopics() {
		if topic, exists := latest.TopicInfoByID(deleted.Topic.ID); exists {
			names = append(names, topic.Name)
		}
	}
	return names
}

// Save implements group.Undo.
func (u *undo) Save(ctx context.Context, offsets []group.Committed) error {
	return u.propose(ctx, offsets, true)
}

// Forget implements group.Undo.
func (u *undo) Forget(ctx context.Context, offsets []group.Committed) error {
	u.recommitted()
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
