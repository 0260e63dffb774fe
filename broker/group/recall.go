package group

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
)

// placeholder returns the no-op record for coordinator.Options.Placeholder: a tombstone for the group with the empty
// id, which deletes nothing in an empty journal.
func placeholder() coordinator.Record {
	return coordinator.Record{Key: records.Key{Kind: records.GroupMetadata}.Encode()}
}

// recall builds the records of a lost journal from the offsets that Options.Recall returns.
func (c *Coordinator) recall(ctx context.Context, journal int32) ([]coordinator.Record, error) {
	known, err := c.options.Recall(ctx, journal)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	list, created := make([]coordinator.Record, 0, len(known)), map[string]bool{}
	for i, one := range known {
		if one.Share == nil {
			list = append(list, offsetRecord(&known[i], now))
			continue
		}
		if !created[one.Group] {
			list, created[one.Group] = append(list, c.newShareGroup(one.Group).Record()), true
		}
		tp := kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}
		list = append(list, share.StateRecord(one.Group, tp, one.Share))
	}
	return list, nil
}

// offsetRecord encodes a Committed as an offset record.
func offsetRecord(committed *Committed, now time.Time) coordinator.Record {
	value := offsetValue(committed.TopicID, &kmsg.OffsetCommitRequestTopicPartition{
		Offset: committed.Offset, LeaderEpoch: int32(committed.LeaderEpoch), Metadata: &committed.Metadata,
	}, now, -1)
	value.LeaderEpoch = int32(committed.LeaderEpoch) // keep the negative epochs that mark offsets from a link
	if committed.ExpiresAt != 0 {
		value.Version, value.ExpireTimestamp = expiringOffsetVersion, committed.ExpiresAt
	}
	return coordinator.NewRecord(keyOf(committed).Encode(), value)
}
