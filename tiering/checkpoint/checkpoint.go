package checkpoint

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Checkpoint is what a cluster was at one index of its metadata log, as far as the bucket has to know.
type Checkpoint struct {
	Root    Root
	Topics  []Topic // by name; those of the coordinators are not among them
	Groups  []Group // by name
	Access  Access
	Deleted []DeletedTopic // by id; they are not among Topics
	// Attachments are those of a read replica. Their topics are not among Topics.
	Attachments []Attachment
	Links       Links
	Erasures    []*image.Erasure
	// Damaged are the newer checkpoints that were passed over because they cannot be read, with the reason.
	Damaged []string
	// LostShards names the shards that Salvage could not read, and the consequences. LostWatermarks says that some
	// watermarks are therefore old or missing.
	LostShards     []string
	LostWatermarks bool

	byID  map[kafka.TopicID]*Topic
	image *image.Image
}

// Image shows the topics as metadata, for whoever reads a manifest. Nobody leads them.
func (c *Checkpoint) Image() *image.Image { return c.image }

// index prepares what Image and Items answer.
func (c *Checkpoint) index() {
	c.image = image.Empty().With(func(next *image.Image) { next.ClusterID, next.Index = c.Root.ClusterID, c.Root.Index })
	c.byID = make(map[kafka.TopicID]*Topic, len(c.Topics))
	for i := range c.Topics {
		c.image = c.image.WithTopic(c.Topics[i].image())
		c.byID[c.Topics[i].ID] = &c.Topics[i]
	}
}

// Items is a partition's tier state with its manifest, as metastore.Store has it.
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

// Root is the part of a checkpoint that names the others.
type Root struct {
	ClusterID      kafka.UUID
	Index          uint64     // of the metadata log: what was committed up to it is in the checkpoint, at least
	ID             kafka.UUID // of the checkpoint; later ones have higher ids
	WrittenAt      int64
	NextProducerID int64
	BrokerConfigs  map[string]string // dynamic settings of all brokers
	// SingleBrokerConfigs are those of single brokers, by their ids.
	SingleBrokerConfigs map[string]map[string]string
	// FeatureLevel is that of command.Feature, at which the cluster stored everything.
	FeatureLevel int16
	// StaticConfigs are the effective static values of the broker settings that delete data, by their broker names. It
	// is nil if the checkpoint does not have them, as below feature level 9.
	StaticConfigs map[string]string
	// Addresses are those of the registered brokers. There are none below feature level 10, or if a restore wrote it.
	Addresses []Address

	shards []shardRef // by kind and number
}

// Topic is a topic with its partitions; Partitions[i] is partition i.
type Topic struct {
	ID         kafka.TopicID
	Name       string
	Configs    map[string]string
	Origins    []kafka.UUID // clusters that have written objects of the topic; none: the checkpoint's own only
	Partitions []Partition
	// ReplicationFactor is how many replicas each partition ought to have had. 0: nobody has said, which is one.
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

// Tiered reports whether anything of the topic is, or could be, in the bucket.
func (t *Topic) Tiered() bool {
	for i := range t.Partitions {
		if t.Partitions[i].Tiered {
			return true
		}
	}
	return false
}

// Partition is what a checkpoint says of a partition. One that is not tiered has no manifest and no offsets.
type Partition struct {
	LeaderEpoch kafka.LeaderEpoch
	Tiered      bool
	Start       int64 // the log start offset
	End         int64 // the remote end
	Version     int64
	Segments    int64          // that are part of the log; the manifest may list more, below Start
	Bytes       int64          // of their objects
	Items       []command.Item // the manifest, by offset
	Undo        image.Undo     // with the times that were left when the shard was written
	Ceiling     int64          // as in image.TierState
	Watermark   Watermark
	Rebuilt     string // what the operator must know if Salvage has rebuilt the manifest
}

// Watermark is how far the log of a tiered partition had come when it was last reported. It needs feature level 9.
type Watermark struct {
	Known      bool
	Offset     int64 // the high watermark
	Margin     int64 // how many further offsets the log may use before a later checkpoint has a new report
	ReportedAt int64 // Unix ms at which the high watermark was still Offset
	// GapStart is where the records before a gap end, once the log has crossed it and until it is uploaded. Otherwise 0.
	GapStart int64
}

// The limits of a margin. The largest leaves half of a segment's offsets for records.
const (
	MinMargin = 1_000_000
	MaxMargin = 1 << 30
)

// maxLead keeps a ceiling from overflowing. A group can commit any number, but no log gets this far unnoticed.
const maxLead = 1 << 52

// Ceiling returns the first offset that no client can have seen, given an offset that the log has reached, and the
// highest one that others claim, such as a committed offset.
func (w Watermark) Ceiling(reached, claimed int64) int64 {
	reached = max(w.Offset, reached)
	return reached + min(max(claimed, reached)-reached, maxLead) + w.margin()
}

func (w Watermark) margin() int64 { return min(max(w.Margin, MinMargin), MaxMargin) }

// Group is a consumer group with what it has committed.
type Group struct {
	Name    string
	Configs map[string]string // of the group itself
	Offsets []Offset          // by topic and partition
	// Shares are the states of a share group, by topic id and partition. Some may belong to deleted topics.
	Shares []sharestate.Partition
}

// Offset is a committed offset.
type Offset struct {
	Topic       string
	TopicID     kafka.TopicID // zero where the client did not know it
	Partition   int32
	Offset      int64
	LeaderEpoch kafka.LeaderEpoch
	Metadata    string
	ExpiresAt   int64 // Unix ms, as a client has said (OffsetCommit v2–v4); 0: nobody has
}
