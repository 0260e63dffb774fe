package records

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fetchBytes is the most that FetchOnce asks for; a larger batch comes whole.
	fetchBytes = 1 << 20
	// fetchWait is how long a broker may wait for records before it answers FetchOnce without any.
	fetchWait = time.Second
)

// ErrNoAnswer is an answer that leaves out what the broker was asked for.
var ErrNoAnswer = errors.New("the broker's response does not include it")

// FetchOnce sends one request for the records at an offset. It returns the records that came and the offset after them,
// which moves on also where the log holds no records.
func FetchOnce(ctx context.Context, client *kgo.Client, topic string, partition int32, offset int64,
	isolation kgo.IsolationLevel,
) (fetched kgo.FetchPartition, next int64, err error) {
	found, err := findTopic(ctx, kadm.NewClient(client), topic)
	if err != nil {
		return fetched, 0, err
	}
	detail := found.Partitions[partition]
	request := fetchRequest(found, detail, offset, isolation)
	response, err := request.RequestWith(ctx, client.Broker(int(detail.Leader)))
	if err != nil {
		return fetched, 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return fetched, 0, ErrNoAnswer
	}
	answer := &response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return fetched, 0, err
	}
	fetched, next = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: topic,
		Partition: partition, IsolationLevel: isolation}, answer, kgo.DefaultDecompressor(), nil)
	return fetched, next, fetched.Err
}

func fetchRequest(topic kadm.TopicDetail, partition kadm.PartitionDetail, offset int64, isolation kgo.IsolationLevel,
) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.MinBytes, request.MaxWaitMillis = fetchBytes, 1, int32(fetchWait.Milliseconds())
	if isolation == kgo.ReadCommitted() {
		request.IsolationLevel = 1
	}
	requestTopic := kmsg.NewFetchRequestTopic()
	requestTopic.Topic, requestTopic.TopicID = topic.Topic, topic.ID
	requestPartition := kmsg.NewFetchRequestTopicPartition()
	requestPartition.Partition = partition.Partition
	requestPartition.CurrentLeaderEpoch = partition.LeaderEpoch
	requestPartition.FetchOffset = offset
	requestPartition.PartitionMaxBytes = fetchBytes
	requestTopic.Partitions = append(requestTopic.Partitions, requestPartition)
	request.Topics = append(request.Topics, requestTopic)
	return request
}

// findTopic looks up one topic.
func findTopic(ctx context.Context, admin *kadm.Client, name string) (kadm.TopicDetail, error) {
	topics, err := FindTopics(ctx, admin, []string{name})
	return topics[name], err
}

// FindTopics looks up topics by name. Its error names the first that does not exist.
func FindTopics(ctx context.Context, admin *kadm.Client, names []string) (kadm.TopicDetails, error) {
	topics, err := admin.ListTopics(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	for _, name := range names {
		detail, ok := topics[name]
		switch {
		case !ok:
			return nil, fmt.Errorf("topic %s: %w", name, ErrNoAnswer)
		case detail.Err != nil:
			return nil, fmt.Errorf("topic %s: %w", name, detail.Err)
		}
	}
	return topics, nil
}
