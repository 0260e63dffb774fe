package removal

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/tagged"
)

// MarkerGrace is how long a transaction marker may delay retention without a warning. It is the default of
// transaction.timeout.ms, so the markers of transactions with current timestamps stay within it.
const MarkerGrace = time.Minute

// FirstKeptMarker returns the offset of the first transaction marker that is too new for a retention that keeps the
// timestamps from sinceMs on, or below if there is none before that offset. The records before below must have expired.
// retained is where that retention would stop at the start of a segment, or marker if the broker does not say. The
// request goes straight to the leader, because kgo drops tagged fields when it routes one.
func FirstKeptMarker(ctx context.Context, leader kmsg.Requestor, topic string, partition int32, sinceMs, below int64,
) (marker, retained int64, err error) {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, sinceMs+MarkerGrace.Milliseconds()
	tagged.AskMarkers(&asked)
	found, err := ListOffset(ctx, leader, topic, asked)
	if err != nil {
		return below, below, err
	}
	marker = below
	if found.Offset >= 0 && !isFuture(found.Timestamp) {
		marker = min(found.Offset, below)
	}
	retained, known := tagged.RetainedFromIn(found)
	if !known {
		retained = marker
	}
	return marker, retained, nil
}

// ListOffset sends a ListOffsets request for one partition to its leader.
func ListOffset(ctx context.Context, leader kmsg.Requestor, topic string, asked kmsg.ListOffsetsRequestTopicPartition,
) (*kmsg.ListOffsetsResponseTopicPartition, error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}},
	}
	response, err := request.RequestWith(ctx, leader)
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(err, records.ErrIncompleteResponse)
	}
	found := &response.Topics[0].Partitions[0]
	return found, kerr.ErrorForCode(found.ErrorCode)
}

// isFuture reports whether a timestamp is further ahead than a clock should be.
func isFuture(ms int64) bool { return ms > time.Now().Add(time.Minute).UnixMilli() }
