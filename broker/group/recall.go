package group

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
)

// placeholder returns the tombstone of the group with the empty id. In an empty journal it deletes nothing.
func placeholder() coordinator.Record {
	return coordinator.Record{Key: records.Key{Kind: records.GroupMetadata}.Encode()}
}

// recall makes the records of a lost journal from the offsets that are known from elsewhere.
func (c *Coordinator) recall(ctx context.Context, journal int32) ([]coordinator.Record, error) {
	known, err := c.options.Recall(ctx, journal)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	list := make([]coordinator.Record, len(known))
	for i := range known {
		list[i] = offsetRecord(&known[i], now)
	}
	return list, nil
}

// offsetRecord makes the record of an offset that is known from elsewhere.
func offsetRecord(committed *Committed, now time.Time) coordinator.Record {
	value := offsetValue(committed.TopicID, &kmsg.OffsetCommitRequestTopicPartition{
		Offset: committed.Offset, LeaderEpoch: int32(committed.LeaderEpoch), Metadata: &committed.Metadata,
	}, now, -1)
	if committed.ExpiresAt != 0 {
		value.Version, value.ExpireTimestamp = expiringOffsetVersion, committed.ExpiresAt
	}
	return coordinator.Record{Key: keyOf(committed).Encode(), Value: value.AppendTo(nil)}
}
