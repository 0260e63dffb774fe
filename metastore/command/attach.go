package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// Attach makes this cluster a read replica of another by adding an image.Attachment, or changes the URL and topic
// pattern of an existing attachment. It has no result beyond the error.
type Attach struct {
	Cluster             kafka.UUID
	URL, Topics, Prefix string
}

// Type is TypeAttach.
func (Attach) Type() Type { return TypeAttach }

func (c Attach) appendBody(dst []byte) []byte { return AppendAttach(dst, c) }

// AppendAttach appends the fields of an Attach.
func AppendAttach(dst []byte, c Attach) []byte {
	return AppendString(AppendString(AppendString(append(dst, c.Cluster[:]...), c.URL), c.Topics), c.Prefix)
}

// Attach reads what AppendAttach has written.
func (c *Cursor) Attach() Attach {
	return Attach{Cluster: c.UUID(), URL: c.String(), Topics: c.String(), Prefix: c.String()}
}

// Detach removes an attachment and its topics, and leaves their objects in the source's bucket. It has no result beyond
// the error.
type Detach struct {
	Cluster kafka.UUID
}

// Type is TypeDetach.
func (Detach) Type() Type { return TypeDetach }

func (c Detach) appendBody(dst []byte) []byte { return append(dst, c.Cluster[:]...) }

// FollowSource updates a read replica with changes from its source cluster's checkpoint, applied in the order of the
// fields. It is rejected with ErrTierMoved unless Revision is the attachment's current revision, so that a former
// controller cannot restore an older state. A new topic whose name or id is already in use is skipped, as are its
// manifests. The result is the new revision, an int64.
type FollowSource struct {
	Cluster  kafka.UUID
	Revision uint64
	// Current, Checkpoint and CheckpointAt are as in image.Attachment.
	Current      kafka.UUID
	Checkpoint   string
	CheckpointAt int64

	Removed   []kafka.TopicID
	Suspended []kafka.TopicID // topics to delete while keeping their settings and committed offsets
	Commits   []SourceCommits
	Topics    []AttachedTopic
	Manifests []AttachedManifest
}

// SourceCommits holds the offsets that a group has committed for a topic in the source cluster. They replace the stored
// offsets, and an empty list removes the entry.
type SourceCommits struct {
	Group   string
	TopicID kafka.TopicID
	Offsets []SavedOffset
}

// AttachedTopic creates, resumes or changes an attached topic. A new partition is not served until it has a manifest.
type AttachedTopic struct {
	ID   kafka.TopicID
	Name string
	// The topic's settings; an existing topic keeps its local overrides (see settings.WithReplicaOwned).
	Configs    map[string]string
	Origins    []kafka.UUID
	Partitions int32
	// LeaderEpoch is the leader epoch of new partitions. Partition i is placed on Brokers[i%len(Brokers)].
	LeaderEpoch kafka.LeaderEpoch
	Brokers     []kafka.BrokerID
}

// MaxAttachedPartitions is the maximum number of partitions of an attached topic.
const MaxAttachedPartitions = 1 << 20

// AttachedManifest replaces the manifest of an attached partition.
type AttachedManifest struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch // the partition's leader epoch is raised to this
	Start, End  int64
	Items       []Item
	Epochs      epochs.History
}

// Type is TypeFollowSource.
func (FollowSource) Type() Type { return TypeFollowSource }

func (c FollowSource) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, c.Cluster[:]...), c.Revision)
	dst = binary.AppendVarint(AppendString(append(dst, c.Current[:]...), c.Checkpoint), c.CheckpointAt)
	dst = AppendUUIDs(AppendUUIDs(dst, c.Removed), c.Suspended)
	dst = AppendList(dst, c.Commits, func(dst []byte, s SourceCommits) []byte {
		return AppendSavedOffsets(append(AppendString(dst, s.Group), s.TopicID[:]...), s.Offsets)
	})
	return AppendList(AppendAttachedTopics(dst, c.Topics), c.Manifests, func(dst []byte, m AttachedManifest) []byte {
		dst = binary.AppendVarint(binary.AppendVarint(appendTierTarget(dst, m.Partition, m.LeaderEpoch), m.Start), m.End)
		return AppendEpochStarts(AppendItems(dst, m.Items), m.Epochs)
	})
}

// AppendAttachedTopics appends a list of attached topics.
func AppendAttachedTopics(dst []byte, topics []AttachedTopic) []byte {
	return AppendList(dst, topics, func(dst []byte, t AttachedTopic) []byte {
		dst = AppendUUIDs(AppendConfigs(AppendString(append(dst, t.ID[:]...), t.Name), t.Configs), t.Origins)
		dst = binary.AppendVarint(binary.AppendVarint(dst, int64(t.Partitions)), int64(t.LeaderEpoch))
		return AppendBrokers(dst, t.Brokers)
	})
}

// idBytes is the encoded size of a UUID, and so a lower bound on the size of a list element that contains one.
const idBytes = len(kafka.UUID{})

// AttachedTopics reads what AppendAttachedTopics has written.
func (c *Cursor) AttachedTopics() []AttachedTopic {
	return readList(c, idBytes, func(c *Cursor) AttachedTopic {
		return AttachedTopic{
			ID: c.UUID(), Name: c.String(), Configs: c.Configs(), Origins: c.UUIDs(), Partitions: c.Int32(),
			LeaderEpoch: c.LeaderEpoch(), Brokers: c.Brokers(),
		}
	})
}

// AppendEpochStarts appends a list of leader epochs with their start offsets.
func AppendEpochStarts(dst []byte, history epochs.History) []byte {
	return AppendList(dst, history, func(dst []byte, e epochs.Start) []byte {
		return binary.AppendVarint(binary.AppendVarint(dst, int64(e.Epoch)), e.StartOffset)
	})
}

// EpochStarts reads what AppendEpochStarts has written.
func (c *Cursor) EpochStarts() epochs.History {
	return readList(c, 2, func(c *Cursor) epochs.Start {
		return epochs.Start{Epoch: c.LeaderEpoch(), StartOffset: c.Int64()}
	})
}

func readAttachBody(kind Type, c *Cursor) Command {
	switch kind {
	case TypeAttach:
		return c.Attach()
	case TypeDetach:
		return Detach{Cluster: c.UUID()}
	}
	return FollowSource{
		Cluster: c.UUID(), Revision: c.Uvarint(), Current: c.UUID(), Checkpoint: c.String(), CheckpointAt: c.Int64(),
		Removed: c.UUIDs(), Suspended: c.UUIDs(),
		Commits: readList(c, idBytes, func(c *Cursor) SourceCommits {
			return SourceCommits{Group: c.String(), TopicID: c.UUID(), Offsets: c.SavedOffsets()}
		}),
		Topics: c.AttachedTopics(),
		Manifests: readList(c, idBytes, func(c *Cursor) AttachedManifest {
			return AttachedManifest{
				Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), Start: c.Int64(), End: c.Int64(), Items: c.Items(),
				Epochs: c.EpochStarts(),
			}
		}),
	}
}
