package source

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

type partition = kafka.TopicPartition

// Bound selects which offset of a partition Client.Offsets returns.
type Bound int

// The log start offset, the high watermark and the last stable offset.
const (
	Start Bound = iota
	End
	Stable
)

// Offset is an offset with its leader epoch, which may be unknown (-1).
type Offset struct {
	Offset      int64
	LeaderEpoch kafka.LeaderEpoch
}

// Offsets returns each partition's log start offset, high watermark or last stable offset, depending on bound.
func (c *Client) Offsets(ctx context.Context, partitions []kafka.TopicPartition, bound Bound,
) map[kafka.TopicPartition]Result[Offset] {
	type result = Result[Offset]
	return route(ctx, c, partitions, c.leaders, func(line *Line, keys []partition, found map[partition]result) error {
		request, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		request.ReplicaID, asked.Timestamp = -1, -1
		switch bound {
		case Start:
			asked.Timestamp = -2
		case Stable:
			request.IsolationLevel = 1
		}
		for name, indexes := range byTopic(keys) {
			topic := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, asked.Partition = range indexes {
				topic.Partitions = append(topic.Partitions, asked)
			}
			request.Topics = append(request.Topics, topic)
		}
		response, err := call[*kmsg.ListOffsetsResponse](ctx, line, request, 7)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				one := result{Offset{p.Offset, kafka.LeaderEpoch(p.LeaderEpoch)}, errorOf(p.ErrorCode)}
				if one.Err == nil && p.Offset < 0 {
					one.Err = kafka.OffsetNotAvailable
				}
				found[partition{Topic: topic.Topic, Partition: p.Partition}] = one
			}
		}
		return nil
	})
}

// EpochEnds returns, for each partition, the source's highest leader epoch that does not exceed the requested epoch,
// and its end offset. Both are -1 if the source does not know the epoch.
func (c *Client) EpochEnds(ctx context.Context, epochs map[kafka.TopicPartition]kafka.LeaderEpoch,
) map[kafka.TopicPartition]Result[Offset] {
	type result = Result[Offset]
	partitions := slices.SortedFunc(maps.Keys(epochs), partition.Compare)
	return route(ctx, c, partitions, c.leaders, func(line *Line, keys []partition, found map[partition]result) error {
		request := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}
		for name, indexes := range byTopic(keys) {
			topic := kmsg.OffsetForLeaderEpochRequestTopic{Topic: name}
			for _, index := range indexes {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition: index, CurrentLeaderEpoch: -1, LeaderEpoch: int32(epochs[partition{Topic: name, Partition: index}]),
				})
			}
			request.Topics = append(request.Topics, topic)
		}
		response, err := call[*kmsg.OffsetForLeaderEpochResponse](ctx, line, request, 4)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				end := Offset{p.EndOffset, kafka.LeaderEpoch(p.LeaderEpoch)}
				found[partition{Topic: topic.Topic, Partition: p.Partition}] = result{end, errorOf(p.ErrorCode)}
			}
		}
		return nil
	})
}

// Producer is an idempotent or transactional producer in a partition's producer state.
type Producer struct {
	ID               int64
	TransactionStart int64 // the first offset of its open transaction, or -1
}

// Producers returns the producers of each partition. It requires Kafka 2.8.
func (c *Client) Producers(ctx context.Context, partitions []kafka.TopicPartition,
) map[kafka.TopicPartition]Result[[]Producer] {
	type result = Result[[]Producer]
	return route(ctx, c, partitions, c.leaders, func(line *Line, keys []partition, found map[partition]result) error {
		request := &kmsg.DescribeProducersRequest{}
		for name, indexes := range byTopic(keys) {
			request.Topics = append(request.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: indexes})
		}
		response, err := call[*kmsg.DescribeProducersResponse](ctx, line, request, 0)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				one := result{Err: errorOf(p.ErrorCode)}
				for _, a := range p.ActiveProducers {
					one.Value = append(one.Value, Producer{a.ProducerID, a.CurrentTxnStartOffset})
				}
				found[partition{Topic: topic.Topic, Partition: p.Partition}] = one
			}
		}
		return nil
	})
}

// Read sends one read_uncommitted fetch, which waits up to half a second for records. The last batch may be cut off.
func (c *Client) Read(ctx context.Context, tp kafka.TopicPartition, offset int64, maxBytes int32,
) (*kmsg.FetchResponseTopicPartition, error) {
	type result = Result[*kmsg.FetchResponseTopicPartition]
	read := route(ctx, c, []partition{tp}, c.leaders, func(line *Line, _ []partition, found map[partition]result) error {
		request, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = tp.Partition, offset, maxBytes
		request.ReplicaID, request.SessionEpoch, request.MaxBytes = -1, -1, maxBytes
		// Wait, because a broker may need time to load remote or uncached records.
		request.MinBytes, request.MaxWaitMillis = 1, 500
		request.Topics = []kmsg.FetchRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		response, err := call[*kmsg.FetchResponse](ctx, line, request, 12)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				found[partition{Topic: topic.Topic, Partition: p.Partition}] = result{&p, errorOf(p.ErrorCode)}
			}
		}
		return errorOf(response.ErrorCode)
	})[tp]
	return read.Value, read.Err
}

// byTopic yields each topic in order, with its distinct partitions.
func byTopic(partitions []partition) iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		topics := map[string][]int32{}
		for _, tp := range partitions {
			topics[tp.Topic] = append(topics[tp.Topic], tp.Partition)
		}
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			slices.Sort(topics[name])
			if !yield(name, slices.Compact(topics[name])) {
				return
			}
		}
	}
}
