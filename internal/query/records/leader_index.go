package records

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/tagged"
)

// LeaderIndex implements Index with requests to a partition's leader, and works with any Kafka cluster. It uses the
// leader recorded in Topic, and does not follow leader changes.
type LeaderIndex struct {
	Client    *kgo.Client
	Topic     kadm.TopicDetail
	Partition int32
}

// ListOffset implements TimeIndex.
func (l LeaderIndex) ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = timestamp
	if query != nil {
		tagged.AskSkips(&partition, *query)
	}
	listed, err := l.ask(ctx, partition)
	return listed.Offset, tagged.SkipsIn(&listed), err
}

// Lookup implements Index.
func (l LeaderIndex) Lookup(ctx context.Context, lookup skip.Lookup) (skip.Answer, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = earliest
	tagged.AskLookup(&partition, lookup)
	listed, err := l.ask(ctx, partition)
	return tagged.AnswerIn(&listed), err
}

// ask sends a ListOffsets request directly to the leader, because kgo drops tagged fields when it routes the request.
func (l LeaderIndex) ask(ctx context.Context, partition kmsg.ListOffsetsRequestTopicPartition) (
	listed kmsg.ListOffsetsResponseTopicPartition, err error,
) {
	detail, known := l.Topic.Partitions[l.Partition]
	if !known || detail.Leader < 0 {
		return listed, kerr.LeaderNotAvailable
	}
	partition.Partition = l.Partition
	request := kmsg.NewPtrListOffsetsRequest()
	request.TimeoutMillis = timeLookUpMillis
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: l.Topic.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	response, err := request.RequestWith(ctx, l.Client.Broker(int(detail.Leader)))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return listed, cmp.Or(err, ErrIncompleteResponse)
	}
	listed = response.Topics[0].Partitions[0]
	return listed, kerr.ErrorForCode(listed.ErrorCode)
}

// Timestamps implements TimeIndex.
func (l LeaderIndex) Timestamps(ctx context.Context, from, to int64, visit func(int64) error) error {
	scan := ScanLeader(ctx, l.Client, l.Topic, kgo.ProcessFetchPartitionOpts{Topic: l.Topic.Topic, Partition: l.Partition})
	return scan(from, to, func(records []*kgo.Record) error {
		for _, record := range records {
			if record.Offset >= to {
				break
			}
			if err := visit(record.Timestamp.UnixMilli()); err != nil {
				return err
			}
		}
		return nil
	})
}
