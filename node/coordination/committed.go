package coordination

import (
	"context"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Committed calls visit with the committed offsets of each __consumer_offsets partition that this broker leads and has
// loaded. The offsets are saved in the bucket's checkpoints.
func (c *Coordinators) Committed(visit func(checkpoint.Journal) error) error {
	return c.Groups.EachJournal(func(journal int32, epoch kafka.LeaderEpoch, offsets []group.Committed) error {
		return visit(checkpoint.Journal{Partition: journal, Epoch: epoch, Groups: byGroup(offsets)})
	})
}

// recall reads the newest checkpoint in the bucket, and returns the committed offsets and share group states that
// belong to the __consumer_offsets partition numbered journal.
func (c *Coordinators) recall(ctx context.Context, journal int32) ([]group.Committed, error) {
	topic, found := c.options.Metadata.Image().Topic(kafka.GroupMetadataTopic)
	if !found || c.options.Checkpoint == nil {
		return nil, nil
	}
	read, err := c.options.Checkpoint(ctx)
	if err != nil || read == nil {
		return nil, err
	}
	var offsets []group.Committed
	for _, of := range read.Groups {
		if kafka.CoordinatorPartition(of.Name, int32(len(topic.Partitions))) != journal {
			continue
		}
		for _, p := range of.Shares {
			offsets = append(offsets, group.Committed{
				TopicPartition: kafka.TopicPartition{Partition: p.Partition}, Group: of.Name, TopicID: p.ID, Share: &p.State,
			})
		}
		for _, offset := range of.Offsets {
			offsets = append(offsets, group.Committed{
				TopicPartition: kafka.TopicPartition{Topic: offset.Topic, Partition: offset.Partition}, Group: of.Name,
				TopicID: offset.TopicID, Offset: offset.Offset, LeaderEpoch: offset.LeaderEpoch,
				Metadata: offset.Metadata, ExpiresAt: offset.ExpiresAt,
			})
		}
	}
	return offsets, nil
}

// byGroup groups offsets by consumer group. The offsets of each group must be adjacent.
func byGroup(offsets []group.Committed) []checkpoint.Group {
	var groups []checkpoint.Group
	for i := range offsets {
		committed := &offsets[i]
		if n := len(groups); n == 0 || groups[n-1].Name != committed.Group {
			groups = append(groups, checkpoint.Group{Name: committed.Group})
		}
		of := &groups[len(groups)-1]
		if committed.Share != nil {
			tp := kafka.TopicIDPartition{ID: committed.TopicID, Partition: committed.Partition}
			of.Shares = append(of.Shares, sharestate.Partition{TopicIDPartition: tp, State: *committed.Share})
			continue
		}
		of.Offsets = append(of.Offsets, checkpoint.Offset{
			Topic: committed.Topic, TopicID: committed.TopicID, Partition: committed.Partition, Offset: committed.Offset,
			LeaderEpoch: committed.LeaderEpoch, Metadata: committed.Metadata, ExpiresAt: committed.ExpiresAt,
		})
	}
	return groups
}
