package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// EachGroup calls visit, in no particular order, with the id and member count of each group that this broker
// coordinates. It skips journals that are still loading.
func (c *Coordinator) EachGroup(visit func(group string, members int)) error {
	return c.eachShard(func(shard *coordinator.Shard) error {
		summaries, err := summarizeShard(shard)
		for group, summary := range summaries {
			visit(group, summary.Members)
		}
		return err
	})
}

// Committed is an offset that a group has committed.
type Committed struct {
	kafka.TopicPartition
	Group       string
	TopicID     kafka.TopicID // zero if the commit record has no topic id
	Offset      int64
	LeaderEpoch kafka.LeaderEpoch // −1 if unknown; lower values mark offsets copied by a link
	Metadata    string
	ExpiresAt   int64 // Unix ms, if the client set it (OffsetCommit v2–v4); otherwise 0
	// Share is the partition's state if the group is a share group, and otherwise nil. For a share group, Offset is the
	// start offset.
	Share *sharestate.State
}

// EachOffset visits the committed offsets in the journals that this broker serves.
func (c *Coordinator) EachOffset(visit func(Committed)) error {
	return c.eachShard(func(shard *coordinator.Shard) error { return c.eachCommitted(shard, visit) })
}

func (c *Coordinator) eachCommitted(shard *coordinator.Shard, visit func(Committed)) error {
	return eachOffset(shard, records.Prefix(records.OffsetCommit),
		func(key records.Key, _ []byte, value *kmsg.OffsetCommitValue) error {
			visit(committedOf(key, c.clamp(key, value)))
			return nil
		})
}

func committedOf(key records.Key, value *kmsg.OffsetCommitValue) Committed {
	committed := Committed{
		TopicPartition: kafka.TopicPartition{Topic: key.Topic, Partition: key.Partition}, Group: key.Group,
		TopicID: value.TopicID, Offset: value.Offset, LeaderEpoch: kafka.LeaderEpoch(value.LeaderEpoch),
		Metadata: value.Metadata,
	}
	if value.ExpireTimestamp != -1 {
		committed.ExpiresAt = max(value.ExpireTimestamp, 1)
	}
	return committed
}

// EachJournal calls visit for each journal that this broker serves, or served until its shutdown began, with its
// leader epoch and its offsets. The slice lists the committed offsets group by group, followed by the states of share
// groups, including their states in deleted topics.
func (c *Coordinator) EachJournal(visit func(journal int32, epoch kafka.LeaderEpoch, offsets []Committed) error) error {
	for _, shard := range c.runtime.Current() {
		var offsets []Committed
		add := func(one Committed) { offsets = append(offsets, one) }
		if err := c.eachCommitted(shard, add); err != nil {
			return err
		}
		if err := c.eachShareState(shard, records.Prefix(records.ShareState), add); err != nil {
			return err
		}
		if !shard.IsCurrent() {
			continue // Leadership ended during the scan, so the view may already contain the next leader's changes.
		}
		if err := visit(shard.Partition(), shard.Epoch(), offsets); err != nil {
			return err
		}
	}
	return nil
}

func (c *Coordinator) eachShard(visit func(*coordinator.Shard) error) error {
	shards, _ := c.runtime.Shards()
	for _, shard := range shards {
		if err := visit(shard); err != nil {
			return err
		}
	}
	return nil
}
