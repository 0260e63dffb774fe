package search

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/image"
)

// The Kafka API versions that this package sends.
const (
	listOffsetsVersion = 7
	fetchVersion       = 13 // identifies topics by id
	produceVersion     = 9

	initProducerIDVersion = 4
)

const (
	// leadersAtOnce limits the concurrent requests of one operation on many partitions, such as a fetch or an offset
	// lookup.
	leadersAtOnce = 8
	// fullPartitions is the size limit of a Fetch response, as a multiple of the per-partition limit.
	fullPartitions = 4
)

// Leaders implements Log with requests to a topic's partition leaders.
type Leaders struct {
	Topic     *image.Topic
	Image     func() *image.Image
	Committed bool // reads as isolation.level=read_committed
	// Send sends a request to a broker on behalf of the caller.
	Send func(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

var _ Log = (*Leaders)(nil)

func (l *Leaders) isolation() int8 {
	if l.Committed {
		return 1
	}
	return 0
}

func (l *Leaders) leader(partition int32) (kafka.BrokerID, error) {
	topic, known := l.Image().Topic(l.Topic.Name)
	switch {
	case !known || topic.ID != l.Topic.ID:
		return kafka.NoBroker, fmt.Errorf("topic %s has been deleted: %w", l.Topic.Name, kafka.UnknownTopicID)
	case int(partition) >= len(topic.Partitions):
		return kafka.NoBroker, kafka.UnknownTopicOrPartition
	case topic.Partitions[partition].Leader == kafka.NoBroker:
		return kafka.NoBroker, ErrNoLeader
	}
	return topic.Partitions[partition].Leader, nil
}

// places maps each requested partition to its index in the results.
type places map[int32]int

// atLeaders groups partitions by leader and calls ask for each leader, concurrently. ask must remove each partition for
// which it got a result from its places argument. fail is called with the index of each partition that has no leader or
// no result.
func (l *Leaders) atLeaders(partitions []int32, ask func(kafka.BrokerID, places) error, fail func(int, error)) {
	byLeader := map[kafka.BrokerID]places{}
	for i, partition := range partitions {
		leader, err := l.leader(partition)
		if err != nil {
			fail(i, err)
			continue
		}
		if byLeader[leader] == nil {
			byLeader[leader] = places{}
		}
		byLeader[leader][partition] = i
	}
	var requests errgroup.Group
	requests.SetLimit(leadersAtOnce)
	for leader, asked := range byLeader {
		requests.Go(func() error {
			err := ask(leader, asked)
			if err == nil {
				err = errors.New("the response does not include the partition")
			}
			for _, i := range asked {
				fail(i, fmt.Errorf("%w: broker %d: %w", ErrNoLeader, leader, err))
			}
			return nil
		})
	}
	_ = requests.Wait()
}

func (p places) take(partition int32) (int, bool) {
	i, asked := p[partition]
	delete(p, partition)
	return i, asked
}

func errorOf(code int16) error {
	switch errno := kafka.Errno(code); {
	case errno == kafka.None:
		return nil
	case errno.Retriable():
		return fmt.Errorf("%w: %w", ErrNoLeader, errno)
	default:
		return errno
	}
}

// Offsets implements Log.
func (l *Leaders) Offsets(ctx context.Context, partitions []int32, timestamp int64) []Listed {
	return l.offsets(ctx, partitions, timestamp, func(*kmsg.ListOffsetsRequestTopicPartition) {})
}

// offsets is like Offsets, but lets tag add tagged fields to each partition of the request.
func (l *Leaders) offsets(ctx context.Context, partitions []int32, timestamp int64,
	tag func(*kmsg.ListOffsetsRequestTopicPartition),
) []Listed {
	listed := make([]Listed, len(partitions))
	l.atLeaders(partitions, func(leader kafka.BrokerID, asked places) error {
		topic := kmsg.ListOffsetsRequestTopic{Topic: l.Topic.Name}
		for number := range asked {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = number, timestamp
			tag(&partition)
			topic.Partitions = append(topic.Partitions, partition)
		}
		request := kmsg.NewPtrListOffsetsRequest()
		request.Version, request.IsolationLevel = listOffsetsVersion, l.isolation()
		request.Topics = append(request.Topics, topic)
		response, err := l.Send(ctx, leader, request)
		if err != nil {
			return err
		}
		for _, topic := range response.(*kmsg.ListOffsetsResponse).Topics {
			for _, answer := range topic.Partitions {
				if i, ok := asked.take(answer.Partition); ok {
					listed[i] = Listed{Offset: answer.Offset, Err: errorOf(answer.ErrorCode), skips: tagged.SkipsIn(&answer)}
					listed[i].answer = tagged.AnswerIn(&answer)
				}
			}
		}
		return nil
	}, func(i int, err error) { listed[i].Err = err })
	return listed
}

// Fetch implements Log.
func (l *Leaders) Fetch(ctx context.Context, spans []Span, maxBytes int, wait time.Duration) []Chunk {
	chunks, partitions := make([]Chunk, len(spans)), make([]int32, len(spans))
	for i, span := range spans {
		partitions[i] = span.Partition
	}
	l.atLeaders(partitions, func(leader kafka.BrokerID, asked places) error {
		topic := kmsg.FetchRequestTopic{TopicID: l.Topic.ID}
		// In random map order, so that the response size limit does not always starve the same partition.
		for number, i := range asked {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = number, spans[i].Start, int32(maxBytes)
			topic.Partitions = append(topic.Partitions, partition)
		}
		request := kmsg.NewPtrFetchRequest()
		request.Version, request.IsolationLevel = fetchVersion, l.isolation()
		request.MinBytes, request.MaxBytes = 1, int32(maxBytes*min(len(asked), fullPartitions))
		request.MaxWaitMillis = int32(wait.Milliseconds())
		request.Topics = append(request.Topics, topic)
		response, err := l.Send(ctx, leader, request)
		if err != nil {
			return err
		}
		fetched := response.(*kmsg.FetchResponse)
		for _, topic := range fetched.Topics {
			for j := range topic.Partitions {
				if i, ok := asked.take(topic.Partitions[j].Partition); ok {
					chunks[i] = l.chunkOf(&topic.Partitions[j])
				}
			}
		}
		return errorOf(fetched.ErrorCode)
	}, func(i int, err error) { chunks[i].Err = err })
	return chunks
}

func (l *Leaders) chunkOf(answer *kmsg.FetchResponseTopicPartition) Chunk {
	chunk := Chunk{
		Batches: answer.RecordBatches, Start: answer.LogStartOffset, End: answer.HighWatermark,
		Err: errorOf(answer.ErrorCode),
	}
	if l.Committed {
		chunk.End, chunk.Held = answer.LastStableOffset, answer.LastStableOffset < answer.HighWatermark
	}
	for _, aborted := range answer.AbortedTransactions {
		chunk.Aborted = append(chunk.Aborted, Aborted{ProducerID: aborted.ProducerID, FirstOffset: aborted.FirstOffset})
	}
	return chunk
}
