package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Continued is a cluster's starting state after a quorum recovery.
type Continued struct {
	// Plan holds the newest checkpoint's state if that is newer than the surviving node's metadata, except for deleted
	// topics that are the same in both. Otherwise it holds the survivor's topics and links. Groups and watermarks come
	// from the newest readable checkpoint in both cases. Unlike a restore's plan, it adds no safety margin to the next
	// producer id or to the leader epochs of live topics, and does not move committed offsets back.
	Plan
	Newer bool // whether the checkpoint is newer than the surviving node's metadata
	// Outdated is true if the lost nodes are known to have made progress that the surviving node missed.
	Outdated bool
	Dropped  []kafka.TopicID // the survivor's deleted topics, except attached ones, that a newer checkpoint omits
	// Warnings describe effects of the recovery that may surprise the operator.
	Warnings []string

	skipped bool            // true if the newest checkpoint is unreadable
	root    checkpoint.Root // the root of the newest readable checkpoint
}

// Unchanged returns the starting state after a quorum recovery for a cluster without a bucket.
func Unchanged(survivor *image.Image) *Continued {
	c := &Continued{Plan: Plan{Links: survivor.Links(), TopicLinks: map[kafka.TopicID]*image.TopicLink{}}}
	for topic := range survivor.TopicInfos() {
		c.TopicLinks[topic.ID] = topic.Link
	}
	return c
}

// Continue plans the state after a quorum recovery. It takes the newest checkpoint or the surviving node's metadata,
// whichever is newer, and adds the later uploads. term is the term of the survivor's last metadata log entry, and
// recorded lists the checkpoints in its metadata.
func Continue(ctx context.Context, bucket objectstore.Bucket, survivor manifest.Source, term uint64,
	recorded []command.CheckpointID, lost []kafka.BrokerID,
) (*Continued, error) {
	for _, id := range recorded { // an adoption or an interrupted recovery records checkpoints of later terms
		term = max(term, checkpoint.Term(id.ID))
	}
	img := survivor.Image()
	c := Unchanged(img)
	read, err := c.readCheckpoint(ctx, bucket, img, term)
	if err != nil {
		return nil, err
	}
	p := &planner{bucket: bucket, cluster: img.ClusterID, plan: &c.Plan, fences: fences(img, lost)}
	source, topics := manifest.Source(read), read.Topics
	if c.Newer {
		c.takeWhole(read, img)
		c.Deleted, err = deletedSince(ctx, bucket, img, read, p.fences)
	} else {
		source = survivor
		topics, err = describeAll(survivor)
	}
	if err != nil {
		return nil, err
	}
	p.manifests = manifest.New(manifest.Options{
		Source: source, Bucket: bucket, ClusterID: img.ClusterID, CacheBytes: cacheBytes,
	})
	if err := p.addTopics(ctx, topics); err != nil {
		return nil, fmt.Errorf("list the remote segments in the bucket: %w", err)
	}
	for tp, partition := range c.partitions() {
		if partition.archived != nil { // a thaw helps, and a recovery has no way to ask for consent
			return nil, fmt.Errorf("read the newest segments of %s: %w", tp, partition.archived)
		}
	}
	for i := range c.Topics {
		c.review(&c.Topics[i], &topics[i])
	}
	c.root = read.Root
	c.addLimits(read, img)
	c.Groups = withTopicIDs(read)
	return c, nil
}

// readCheckpoint returns the newest readable checkpoint, or an empty one. It sets c.Newer and c.Outdated by comparing
// the bucket's checkpoints with the survivor's metadata.
func (c *Continued) readCheckpoint(ctx context.Context, bucket objectstore.Bucket, survivor *image.Image, term uint64) (
	*checkpoint.Checkpoint, error,
) {
	read, err := checkpoint.Read(ctx, bucket, survivor.ClusterID)
	if errors.Is(err, checkpoint.ErrNone) {
		read = &checkpoint.Checkpoint{Damaged: []string{err.Error()}}
	} else if err != nil {
		return nil, err
	}
	// A checkpoint from a later term includes every committed entry, so the survivor's entries beyond the checkpoint's
	// index were never committed.
	newer := func(id command.CheckpointID) bool { return id.Index > survivor.Index || checkpoint.Term(id.ID) > term }
	c.Newer = newer(command.CheckpointID{Index: read.Root.Index, ID: read.Root.ID})
	c.Outdated = c.Newer
	if len(read.Damaged) == 0 {
		return read, nil
	}
	ids, err := checkpoint.ListIDs(ctx, bucket, survivor.ClusterID)
	if len(ids) > 0 {
		c.Damaged, c.skipped = read.Damaged, true
		c.Outdated = slices.ContainsFunc(ids, newer)
	}
	return read, err
}

func (c *Continued) takeWhole(read *checkpoint.Checkpoint, survivor *image.Image) {
	c.Checkpoint, c.NextProducerID = read.Root, read.Root.NextProducerID
	c.Access, c.Erasures, c.Inheritance = read.Access, read.Erasures, read.Inheritance
	c.Attachments, c.Links, c.TopicLinks = read.Attachments, read.Links.Links, read.Links.ByTopic()
	listed := partitionsByID(read)
	for deleted := range survivor.DeletedTopics() {
		if listed[deleted.Topic.ID] == nil && !deleted.Topic.Attached() {
			c.Dropped = append(c.Dropped, deleted.Topic.ID)
		}
	}
}

// partitionsByID returns the partitions of the topics of a checkpoint, including the deleted ones.
func partitionsByID(read *checkpoint.Checkpoint) map[kafka.TopicID][]checkpoint.Partition {
	all := map[kafka.TopicID][]checkpoint.Partition{}
	for i := range read.Topics {
		all[read.Topics[i].ID] = read.Topics[i].Partitions
	}
	for i := range read.Deleted {
		all[read.Deleted[i].Topic.ID] = read.Deleted[i].Topic.Partitions
	}
	return all
}

// review cancels an unfinished disabling of tiered storage for a topic, and records the damage and the unknown leader
// epochs found in its uploads.
func (c *Continued) review(topic *Topic, metadata *checkpoint.Topic) {
	topic.cancelDisabling()
	if topic.TieredAgain {
		c.Warnings = append(c.Warnings, fmt.Sprintf("Tiered storage was being disabled for topic %s. The recovery "+
			"enables it again, because the bucket may have the only copy.", topic.Name))
	}
	unknownEpoch := false
	for i := range topic.Partitions {
		c.Damaged = append(c.Damaged, topic.Partitions[i].Damaged...)
		unknownEpoch = unknownEpoch || topic.Partitions[i].LeaderEpoch > metadata.Partitions[i].LeaderEpoch
	}
	c.Outdated = c.Outdated || unknownEpoch
	if unknownEpoch && c.Linked(topic.ID) {
		c.Warnings = append(c.Warnings, fmt.Sprintf("The linked topic %s has uploads of an unknown leader epoch. "+
			"If the lost nodes had deleted it, it may have abort markers that its source lacks: resume it with "+
			"--copy-anew.", topic.Name))
	}
}

// Linked reports whether a link will copy a topic's lost records again, at their original offsets.
func (c *Continued) Linked(topic kafka.TopicID) bool { return (&planner{plan: &c.Plan}).linked(topic) }

// addLimits sets each partition's Watermark from the checkpoint, and its PendingCeiling to the higher of the
// checkpoint's and the survivor's.
func (c *Continued) addLimits(read *checkpoint.Checkpoint, survivor *image.Image) {
	listed := partitionsByID(read)
	add := func(topic *Topic) {
		for i := range topic.Partitions {
			p, tp := &topic.Partitions[i], kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			if from := listed[topic.ID]; i < len(from) {
				p.Watermark, p.PendingCeiling = from[i].Watermark, from[i].Ceiling
			}
			// Use the largest margin, because the watermark may be hours old or missing, or uploads may have continued past an
			// unreadable segment.
			if c.skipped || read.Root.FeatureLevel < feature.Watermarks || len(p.Damaged) > 0 {
				p.Watermark.Margin = checkpoint.MaxMargin
			}
			known, found := survivor.PartitionByID(tp)
			if !found {
				known, found = survivor.DeletedPartition(tp)
			}
			if found && known.Tier != nil {
				p.PendingCeiling = max(p.PendingCeiling, known.Tier.Ceiling)
			}
		}
	}
	for i := range c.Topics {
		add(&c.Topics[i])
	}
	for i := range c.Deleted {
		add(&c.Deleted[i].Topic)
	}
}

// withTopicIDs returns a checkpoint's groups, with missing topic ids looked up by name in the same checkpoint. The
// survivor's metadata cannot be used for that, because it may contain a newer topic with the same name.
func withTopicIDs(read *checkpoint.Checkpoint) []checkpoint.Group {
	ids := (&planner{plan: &Plan{Attachments: read.Attachments}}).attachedByName()
	for i := range read.Topics {
		ids[read.Topics[i].Name] = read.Topics[i].ID
	}
	for _, group := range read.Groups {
		for i, offset := range group.Offsets {
			if offset.TopicID.IsZero() {
				group.Offsets[i].TopicID = ids[offset.Topic]
			}
		}
	}
	return read.Groups
}

// fences returns the current leader epoch of each partition that has a surviving in-sync or eligible replica.
// Uncommitted uploads from earlier epochs must be ignored: they add nothing to that replica, and after an unclean
// election they contradict it.
func fences(img *image.Image, lost []kafka.BrokerID) map[kafka.TopicIDPartition]kafka.LeaderEpoch {
	epochs := map[kafka.TopicIDPartition]kafka.LeaderEpoch{}
	survives := func(id kafka.BrokerID) bool { return !slices.Contains(lost, id) }
	add := func(topic *image.Topic, i int) {
		if p := topic.Partitions[i]; slices.ContainsFunc(p.ISR, survives) || slices.ContainsFunc(p.Eligible, survives) {
			epochs[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}] = p.Epoch
		}
	}
	for topic := range img.Topics() {
		for i := 0; i < len(topic.Partitions) && !topic.Attached(); i++ {
			add(topic, i)
		}
	}
	for deleted := range img.DeletedTopics() {
		for i, upload := range deleted.Uploads {
			if !upload.Done && !upload.Unsure {
				add(deleted.Topic, i)
			}
		}
	}
	return epochs
}

// describeAll converts the surviving node's topics, except attached and internal ones, to their checkpoint
// representation.
func describeAll(survivor manifest.Source) (topics []checkpoint.Topic, err error) {
	for topic := range survivor.Image().Topics() {
		if topic.Attached() || kafka.IsInternalTopic(topic.Name) {
			continue
		}
		partitions := make([]checkpoint.Partition, len(topic.Partitions))
		for i, p := range topic.Partitions {
			to := &partitions[i]
			to.LeaderEpoch = p.Epoch
			if p.Tier == nil {
				continue
			}
			to.Tiered, to.Start, to.End, to.Version = true, p.Tier.Start, p.Tier.End, p.Tier.Version
			to.Segments, to.Bytes = p.Tier.Segments, p.Tier.Bytes
			to.Undo = p.Tier.Undo.Shifted(-survivor.Image().ElapsedMs)
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			if _, to.Items, err = survivor.Items(tp); err != nil {
				return nil, err
			}
		}
		topics = append(topics, checkpoint.Topic{
			ID: topic.ID, Name: topic.Name, Configs: topic.Configs, Origins: topic.Origins, Partitions: partitions,
		})
	}
	return topics, nil
}
