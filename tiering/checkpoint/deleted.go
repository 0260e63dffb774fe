package checkpoint

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// A deleted topic that can still be undeleted is stored in the topic shards like a live topic. A DeletedTopic entry in
// a shardOfDeleted shard identifies it as deleted. After an undo, an entry without Uploads holds the saved offsets that
// the group coordinators have not yet committed again.

// deletedShards is the number of shards of kind shardOfDeleted.
const deletedShards = 16

// DeletedTopic is a deleted topic that can be brought back.
type DeletedTopic struct {
	Topic     Topic
	DeletedAt int64 // Unix milliseconds
	WaitMs    int64 // length of the undo period; 0 if Kept is set
	Kept      bool
	Uploads   []image.LastUpload // state of each partition's final upload, indexed by partition
	Groups    []command.SavedGroup
}

// Alone returns a Checkpoint that contains only this topic, so that its manifests can be read.
func (d *DeletedTopic) Alone(root Root) *Checkpoint {
	c := &Checkpoint{Root: root, Topics: []Topic{d.Topic}}
	c.index()
	return c
}

// WithDeleted returns a Checkpoint whose Topics include the deleted topics, so that their manifests can be read.
// Deleted topics are named "deleted:<id>", because topic names can be reused.
func (c *Checkpoint) WithDeleted() *Checkpoint {
	all := &Checkpoint{Root: c.Root, Topics: slices.Clone(c.Topics)}
	for i := range c.Deleted {
		topic := c.Deleted[i].Topic
		topic.Name = "deleted:" + topic.ID.String()
		all.Topics = append(all.Topics, topic)
	}
	all.index()
	return all
}

func shardOfDeletion(id kafka.TopicID) shardID {
	return shardID{shardOfDeleted, hash(id[:]) % deletedShards}
}

// deletedChanged marks the shards of a deleted topic as dirty. The caller must hold mu.
func (t *tracker) deletedChanged(id kafka.TopicID, images ...*image.Image) {
	t.dirty[shardOfDeletion(id)] = struct{}{}
	for _, img := range images {
		deleted, found := img.Deleted(id)
		if !found {
			continue
		}
		// Mark all shards of a large topic at once, instead of visiting every partition after each partition's upload.
		if len(deleted.Uploads) > 4*topicShards {
			t.dirty[everyShard] = struct{}{}
		} else {
			t.dirtyTopic(id, len(deleted.Uploads))
		}
		return
	}
}

// gatherDeleted adds an entry for each deleted or undeleted topic to its shard, and returns the deleted topics. at
// returns the shard to fill, or nil to skip it.
func gatherDeleted(img *image.Image, at func(shardID) *shard) (topics []*image.Topic) {
	for deleted := range img.DeletedTopics() {
		topics = append(topics, deleted.Topic)
		s := at(shardOfDeletion(deleted.Topic.ID))
		if s == nil || deleted.Topic.Attached() {
			continue
		}
		mark := DeletedTopic{
			Topic: Topic{ID: deleted.Topic.ID}, DeletedAt: deleted.DeletedAt, Kept: deleted.Kept, Uploads: deleted.Uploads,
		}
		if !deleted.Kept {
			mark.WaitMs = deleted.DueMs() - deleted.ElapsedMs
		}
		s.deleted = append(s.deleted, mark)
	}
	for topic := range img.TopicInfos() {
		if topic.FirstEpoch == 0 || topic.Attached() {
			continue
		}
		if s := at(shardOfDeletion(topic.ID)); s != nil {
			s.deleted = append(s.deleted, DeletedTopic{Topic: Topic{ID: topic.ID}})
		}
	}
	return topics
}

// fillDeleted adds the saved committed offsets to a shard's DeletedTopic entries, and drops empty entries.
func (w *Writer) fillDeleted(s *shard) (err error) {
	for i := 0; i < len(s.deleted) && err == nil && w.options.SavedOffsets != nil; i++ {
		s.deleted[i].Groups, err = w.options.SavedOffsets(s.deleted[i].Topic.ID)
	}
	s.deleted = slices.DeleteFunc(s.deleted, func(d DeletedTopic) bool { return len(d.Uploads)+len(d.Groups) == 0 })
	return err
}

func appendDeleted(dst []byte, d DeletedTopic) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(append(dst, d.Topic.ID[:]...), d.DeletedAt), d.WaitMs)
	dst = command.AppendList(command.AppendBool(dst, d.Kept), d.Uploads, func(dst []byte, u image.LastUpload) []byte {
		return binary.AppendVarint(command.AppendBool(command.AppendBool(dst, u.Done), u.Unsure), int64(u.Aborted))
	})
	return command.AppendSavedGroups(dst, d.Groups)
}

func readDeleted(c *command.Cursor) []DeletedTopic {
	const minBytes, uploadBytes = 16 + 5, 3
	return list(c, minBytes, func(c *command.Cursor) DeletedTopic {
		return DeletedTopic{
			Topic: Topic{ID: c.UUID()}, DeletedAt: c.Int64(), WaitMs: c.Int64(), Kept: c.Bool(),
			Uploads: list(c, uploadBytes, func(c *command.Cursor) image.LastUpload {
				return image.LastUpload{Done: c.Bool(), Unsure: c.Bool(), Aborted: c.Int32()}
			}),
			Groups: c.SavedGroups(),
		}
	})
}

// joinDeleted moves the topics that the shards mark as deleted from byID to c.Deleted.
func (c *Checkpoint) joinDeleted(shards []*shard, byID map[kafka.TopicID]*Topic) error {
	for _, s := range shards {
		for _, deleted := range s.deleted {
			topic := byID[deleted.Topic.ID]
			if topic != nil && len(deleted.Uploads) == 0 {
				continue // an undeleted topic, which joinReturned handles
			}
			if topic == nil || len(topic.Partitions) != len(deleted.Uploads) {
				return fmt.Errorf("the deleted topic %s does not match any topic", deleted.Topic.ID)
			}
			delete(byID, topic.ID)
			deleted.Topic = *topic
			c.Deleted = append(c.Deleted, deleted)
		}
	}
	slices.SortFunc(c.Deleted, func(a, b DeletedTopic) int { return bytes.Compare(a.Topic.ID[:], b.Topic.ID[:]) })
	return nil
}

// joinReturned adds the saved offsets of undeleted topics to c.Groups, unless the group has committed an offset since.
func (c *Checkpoint) joinReturned(shards []*shard, byID map[kafka.TopicID]*Topic) {
	for _, s := range shards {
		for _, mark := range s.deleted {
			if topic := byID[mark.Topic.ID]; topic != nil {
				for _, saved := range mark.Groups {
					c.addSaved(topic, saved, false)
				}
			}
		}
	}
}

// addSaved adds the offsets that a deletion has saved. They replace the group's own only if newer is true.
func (c *Checkpoint) addSaved(topic *Topic, saved command.SavedGroup, newer bool) {
	i, found := slices.BinarySearchFunc(c.Groups, saved.Name, func(g Group, name string) int {
		return cmp.Compare(g.Name, name)
	})
	if !found {
		c.Groups = slices.Insert(c.Groups, i, Group{Name: saved.Name})
	}
	group := &c.Groups[i]
	group.Offsets = slices.Clone(group.Offsets) // the shard may be part of other checkpoints
	for _, one := range saved.Offsets {
		offset := Offset{
			Topic: topic.Name, TopicID: topic.ID, Partition: one.Partition, Offset: one.Offset,
			LeaderEpoch: one.LeaderEpoch, Metadata: one.Metadata, ExpiresAt: one.ExpiresAt,
		}
		j, found := slices.BinarySearchFunc(group.Offsets, offset, func(a, b Offset) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		switch {
		case !found:
			group.Offsets = slices.Insert(group.Offsets, j, offset)
		case newer, !group.Offsets[j].TopicID.IsZero() && group.Offsets[j].TopicID != topic.ID: // same name, different topic
			group.Offsets[j] = offset
		}
	}
}
