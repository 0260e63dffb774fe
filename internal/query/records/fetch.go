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
	// fetchBytes is the size limit of a fetch. The broker still returns a first batch that is larger.
	fetchBytes = 1 << 20
	// decodedBytes limits the memory of the records of a fetch. Commands scan several partitions at a time.
	decodedBytes = 8 << 20
	// firstScanBytes is the size of the first fetch of ScanLeader, whose caller often needs only a few records.
	firstScanBytes = 32 << 10
	// fetchWait is the maximum wait time of a Fetch request.
	fetchWait = time.Second
)

// ErrIncompleteResponse means that a response lacks a requested item.
var ErrIncompleteResponse = errors.New("the broker's response does not include it")

// FetchOnce sends one Fetch request to the partition's leader. It returns the records and the offset to fetch next,
// which can advance even if no records are returned.
func FetchOnce(ctx context.Context, client *kgo.Client, topic string, partition int32, offset int64,
	isolation kgo.IsolationLevel,
) (fetched kgo.FetchPartition, next int64, err error) {
	found, err := findTopic(ctx, kadm.NewClient(client), topic)
	if err != nil {
		return fetched, 0, err
	}
	return fetchFromLeader(ctx, client, found, fetchBytes,
		kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: topic, Partition: partition, IsolationLevel: isolation})
}

// ScanLeader returns a Scan that fetches the partition given in options from its leader. The Scan calls visit once for
// each fetch that advances the offset.
func ScanLeader(ctx context.Context, client *kgo.Client, topic kadm.TopicDetail, options kgo.ProcessFetchPartitionOpts,
) Scan {
	return func(from, to int64, visit func([]*kgo.Record) error) error {
		for bytes := int32(firstScanBytes); from < to; {
			options.Offset = from
			fetched, next, err := fetchFromLeader(ctx, client, topic, bytes, options)
			switch {
			case err != nil:
				return err
			case next <= from && fetched.HighWatermark <= from: // the partition now ends before the range does
				return nil
			case next <= from: // the broker is waiting for the object store
				continue
			}
			if err := visit(fetched.Records); err != nil {
				return err
			}
			from, bytes = next, min(2*bytes, fetchBytes)
		}
		return nil
	}
}

func fetchFromLeader(ctx context.Context, client *kgo.Client, topic kadm.TopicDetail, maxBytes int32,
	options kgo.ProcessFetchPartitionOpts,
) (fetched kgo.FetchPartition, next int64, err error) {
	detail := topic.Partitions[options.Partition]
	request := fetchRequest(topic, detail, options.Offset, options.IsolationLevel)
	request.Topics[0].Partitions[0].PartitionMaxBytes = maxBytes
	response, err := request.RequestWith(ctx, client.Broker(int(detail.Leader)))
	if err != nil {
		return fetched, 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return fetched, 0, ErrIncompleteResponse
	}
	answer := &response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return fetched, 0, err
	}
	fetched, next = NewBudget(decodedBytes).Process(options, answer)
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
	requestTopic.Partitions = append(requestTopic.Partitions, requestPartition)
	request.Topics = append(request.Topics, requestTopic)
	return request
}

func findTopic(ctx context.Context, admin *kadm.Client, name string) (kadm.TopicDetail, error) {
	topics, err := FindTopics(ctx, admin, []string{name})
	return topics[name], err
}

// FindTopics returns the metadata of the named topics. It fails with the name of the first topic that does not exist or
// cannot be described.
func FindTopics(ctx context.Context, admin *kadm.Client, names []string) (kadm.TopicDetails, error) {
	topics, err := admin.ListTopics(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	for _, name := range names {
		detail, ok := topics[name]
		switch {
		case !ok:
			return nil, fmt.Errorf("topic %s: %w", name, ErrIncompleteResponse)
		case detail.Err != nil:
			return nil, fmt.Errorf("topic %s: %w", name, detail.Err)
		}
	}
	return topics, nil
}
