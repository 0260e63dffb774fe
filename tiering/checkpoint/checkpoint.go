package checkpoint

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Checkpoint is the state that a restore needs, as of one index of the cluster's metadata log.
type Checkpoint struct {
	Root    Root
	Topics  []Topic // sorted by name; excludes the coordinators' internal topics
	Groups  []Group // sorted by name
	Access  Access
	Deleted []DeletedTopic // sorted by id; not included in Topics
	// Attachments lists the source clusters that a read replica has attached. Their topics are not included in Topics.
	Attachments []Attachment
	Links       Links
	Erasures    []*image.Erasure
	// Inheritance lists the predecessors and the topics whose deletion is final. It is empty before version 8.
	Inheritance command.Inherit
	// Damaged lists the newer checkpoints that were skipped as unreadable, each with the reason.
	Damaged []string
	// LostShards names the shards that Salvage could not read, and the consequences. LostWatermarks is true if some high
	// watermarks are outdated or missing as a result.
	LostShards     []string
	LostWatermarks bool

	byID  map[kafka.TopicID]*Topic
	image *image.Image
}

// Image returns the topics as a metadata image, for reading manifests. Its partitions have no leaders.
func (c *Checkpoint) Image() *image.Image { return c.image }

// index builds the lookup structures for Image and Items.
func (c *Checkpoint) index() {
	c.image = image.Empty().With(func(next *image.Image) { next.ClusterID, next.Index = c.Root.ClusterID, c.Root.Index })
	c.byID = make(map[kafka.TopicID]*Topic, len(c.Topics))
	for i := range c.Topics {
		c.image = c.image.WithTopic(c.Topics[i].image())
		c.byID[c.Topics[i].ID] = &c.Topics[i]
	}
}

// Items returns a partition's tier state and manifest, like metastore.Store.Items.
func (c *Checkpoint) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	if topic := c.byID[tp.ID]; topic != nil && tp.Partition >= 0 && int(tp.Partition) < len(topic.Partitions) {
		p := &topic.Partitions[tp.Partition]
		if !p.Tiered {
			return nil, nil, nil
		}
		return p.tier(), p.Items, nil
	}
	return nil, nil, fmt.Errorf("partition %s is not in the checkpoint: %w", tp, kafka.UnknownTopicID)
}

// Root is the top-level object of a checkpoint. It holds cluster-wide state and lists the shards, the objects that
// store the rest.
type Root struct {
	ClusterID      kafka.UUID
	Index          uint64     // the checkpoint includes the metadata log up to at least this index
	ID             kafka.UUID // the checkpoint's id; later checkpoints have higher ids
	WrittenAt      int64
	NextProducerID int64
	BrokerConfigs  map[string]string // cluster-wide dynamic broker defaults
	// SingleBrokerConfigs holds the per-broker dynamic settings, by broker id.
	SingleBrokerConfigs map[string]map[string]string
	// FeatureLevel is the cluster's level of command.Feature, which determines the stored formats.
	FeatureLevel int16
	// StaticConfigs holds the effective static values of the broker settings that control data deletion, keyed by broker
	// setting name. It is nil if the checkpoint does not record them, as before version 6.
	// From version 8, it also has settings.BackupIntervalMs if a node's configuration file sets it.
	StaticConfigs map[string]string
	// Addresses lists the listeners of the registered brokers. It is empty before version 7, and in a checkpoint
	// written by a restore.
	Addresses []Address

	shards []shardRef // sorted by kind and number
}

// Topic is a topic with its partitions; Partitions[i] is partition i.
type Topic struct {
	ID         kafka.TopicID
	Name       string
	Configs    map[string]string
	Origins    []kafka.UUID // clusters that wrote the topic's objects; empty means only Root.ClusterID
	Partitions []Partition
	// ReplicationFactor is the intended number of replicas. 0 means that it was not recorded, and counts as 1.
	ReplicationFactor int16
}

func (t *Topic) image() *image.Topic {
	shown := &image.Topic{
		ID: t.ID, Name: t.Name, Configs: t.Configs, Origins: t.Origins, ReplicationFactor: t.ReplicationFactor,
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		partition := &image.Partition{Leader: kafka.NoBroker, Epoch: p.LeaderEpoch}
		if p.Tiered {
			partition.Tier = p.tier()
		}
		shown.Partitions = append(shown.Partitions, partition)
	}
	return shown
}

func (p *Partition) tier() *image.TierState {
	return &image.TierState{
		Start: p.Start, End: p.End, LeaderEpoch: p.LeaderEpoch, Version: p.Version, Segments: p.Segments, Bytes: p.Bytes,
		Undo: p.Undo, Ceiling: p.Ceiling,
	}
}

// Tiered reports whether any partition of the topic has a tier state, and so may have remote segments.
func (t *Topic) Tiered() bool {
	for i := range t.Partitions {
		if t.Partitions[i].Tiered {
			return true
		}
	}
	return false
}

// Partition is a partition's state in a checkpoint. A partition that is not tiered has no manifest and no offsets.
type Partition struct {
	LeaderEpoch kafka.LeaderEpoch
	Tiered      bool
	Start       int64 // the log start offset
	End         int64 // the remote end
	Version     int64
	Segments    int64          // live segments; the manifest may list more, below Start
	Bytes       int64          // total size of the live segments' objects
	Items       []command.Item // the manifest, sorted by offset
	Undo        image.Undo     // the partition's undo state, with deadlines relative to when the shard was written
	Ceiling     int64          // the lowest offset for a new record after a data loss; see image.TierState
	Watermark   Watermark
	Rebuilt     string // a note for the operator, set if Salvage rebuilt the manifest
	// LaterStart is the log start offset in a newer checkpoint, at which the manifest must be cut. See WithRecordsOf.
	LaterStart int64
	// GapStart is the last known log start offset of a rebuilt manifest. Salvage raises Start above it if the earlier
	// segments are missing.
	GapStart int64
}

// Watermark is the last reported high watermark of a tiered partition. Checkpoints record it from version 6 on,
// so that a restore does not reuse offsets.
type Watermark struct {
	Known  bool
	Offset int64 // the high watermark
	// How far the log is assumed to grow past Offset, at most, before a checkpoint records a new high watermark.
	Margin     int64
	ReportedAt int64 // Unix ms at which the high watermark was still Offset
	// GapStart is the first skipped offset if, after a data loss, the log skipped ahead to avoid reusing offsets and the
	// records after the gap are not uploaded yet. Otherwise it is 0.
	GapStart int64
}

// The bounds of Watermark.Margin. A gap of MaxMargin leaves half of a segment's relative offsets for records.
const (
	MinMargin = 1_000_000
	MaxMargin = 1 << 30
)

// maxLead limits how far a committed offset can raise the result of Watermark.Ceiling, to prevent overflow. A group can
// commit any number, but no log grows this much between two high watermark reports.
const maxLead = 1 << 52

// Ceiling returns the first offset that no client can have seen, provided that the log did not grow by more than its
// margin (see Outrun). reached is an offset that the log is known to have reached. claimed is the highest unverified
// offset, such as a group's committed offset.
func (w Watermark) Ceiling(reached, claimed int64) int64 {
	reached = max(w.Offset, reached)
	return reached + min(max(claimed, reached)-reached, maxLead) + w.margin()
}

func (w Watermark) margin() int64 { return min(max(w.Margin, MinMargin), MaxMargin) }

// Group holds a group's settings, committed offsets and share group state.
type Group struct {
	Name    string
	Configs map[string]string // the group's own settings
	Offsets []Offset          // sorted by topic and partition
	// Shares holds a share group's per-partition state, sorted by topic id and partition. It may include deleted topics.
	Shares []sharestate.Partition
}

// Offset is a committed offset.
type Offset struct {
	Topic       string
	TopicID     kafka.TopicID // zero if the commit did not record it
	Partition   int32
	Offset      int64
	LeaderEpoch kafka.LeaderEpoch
	Metadata    string
	ExpiresAt   int64 // Unix ms, from the client (OffsetCommit v2–v4); 0 if unset
}
