package records

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/brokerinfo"
	"github.com/firnlog/firn/internal/skip"
)

// LeaderIndex implements TimeIndex with requests to a partition's leader, and works with any Kafka cluster. It uses the
// leader recorded in Topic, and does not follow leader changes.
type LeaderIndex struct {
	Client    *kgo.Client
	Topic     kadm.TopicDetail
	Partition int32
}

// ListOffset implements TimeIndex. It sends the request directly to the leader, because kgo drops tagged fields when it
// routes the request.
func (l LeaderIndex) ListOffset(ctx context.Context, timestamp int64, query *skip.Query) (int64, skip.List, error) {
	detail, known := l.Topic.Partitions[l.Partition]
	if !known || detail.Leader < 0 {
		return 0, nil, kerr.LeaderNotAvailable
	}
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.Timestamp = l.Partition, timestamp
	if query != nil {
		brokerinfo.AskSkips(&partition, *query)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.TimeoutMillis = timeLookUpMillis
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: l.Topic.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	response, err := request.RequestWith(ctx, l.Client.Broker(int(detail.Leader)))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, nil, cmp.Or(err, ErrIncompleteResponse)
	}
	listed := &response.Topics[0].Partitions[0]
	return listed.Offset, brokerinfo.SkipsIn(listed), kerr.ErrorForCode(listed.ErrorCode)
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
