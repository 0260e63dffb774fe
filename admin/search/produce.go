package search

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

// produceTimeout is the timeout sent in Produce requests. It equals the default request.timeout.ms of Kafka's Java
// client.
const produceTimeout = 30 * time.Second

// Producer writes records to a topic, with acks=all. Unless MakeIdempotent was called, it never retries a batch that a
// broker may have stored. It is not safe for concurrent use.
type Producer struct {
	leaders     *Leaders
	partitioner kgo.TopicPartitioner
	options     record.BuilderOptions
	builders    map[record.Codec]*record.Builder
	waiting     map[int32][]*kgo.Record
	sequences   map[int32]int32        // of the first waiting record; nil unless idempotent
	batches     map[int32]record.Batch // not acknowledged yet; a retry must send the same batch
	most        int                    // maximum records per batch; lowered when a batch is rejected as too large
	// Records, Bytes and Headers are the totals buffered since the last Flush.
	Records, Bytes, Headers int64
	// Throttled, if set, makes Flush retry while the user is over its quota. It is called before each such retry; if it
	// returns an error, so does Flush.
	Throttled func() error
}

// Producer returns a Producer for the topic.
func (l *Leaders) Producer() *Producer {
	return &Producer{
		leaders: l, partitioner: kgo.StickyKeyPartitioner(nil).ForTopic(l.Topic.Name),
		builders: map[record.Codec]*record.Builder{}, waiting: map[int32][]*kgo.Record{}, most: math.MaxInt,
		options: record.PlainProducer(), batches: map[int32]record.Batch{},
	}
}

// MakeIdempotent gets a producer id from a broker, so that Flush can retry any batch after a change of leader.
func (p *Producer) MakeIdempotent(ctx context.Context, broker kafka.BrokerID) error {
	policy := retry.Policy{
		Backoff: retry.Backoff{Min: fetchWait, Max: fetchWait}, Limit: retry.SinceStart(electionTime), Retriable: transient,
	}
	return retry.Do(ctx, policy, func() error {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.Version = initProducerIDVersion
		response, err := p.leaders.Send(ctx, broker, request)
		if err == nil {
			given := response.(*kmsg.InitProducerIDResponse)
			if err = errorOf(given.ErrorCode); err == nil {
				p.options.ProducerID, p.options.ProducerEpoch = given.ProducerID, given.ProducerEpoch
				p.sequences = map[int32]int32{}
				return nil
			}
		}
		return fmt.Errorf("get a producer id: %w", err)
	})
}

// Add buffers a copy of a record, and returns its partition. With records.AnyPartition, the key selects the partition
// as in Kafka's Java client.
func (p *Producer) Add(from *kgo.Record, partition int32, timestamp time.Time) int32 {
	if partition == records.AnyPartition {
		partition = int32(p.partitioner.Partition(from, len(p.leaders.Topic.Partitions)))
	}
	added := clone(from)
	added.Timestamp = timestamp
	p.waiting[partition] = append(p.waiting[partition], added)
	p.Records++
	p.Bytes += records.Size(added)
	p.Headers += int64(len(added.Headers))
	return partition
}

// Flush sends the buffered records in as few batches as possible, and returns the first offset in each partition. After
// an error, each batch may or may not be stored, and the Producer must not be used again.
func (p *Producer) Flush(ctx context.Context) (map[int32]int64, error) {
	defer clear(p.waiting)
	defer clear(p.batches)
	p.Records, p.Bytes, p.Headers = 0, 0, 0
	if sticky, ok := p.partitioner.(kgo.TopicPartitionerOnNewBatch); ok {
		sticky.OnNewBatch()
	}
	offsets := map[int32]int64{}
	for moved := time.Now(); len(p.waiting) > 0; {
		switch stuck, err := p.send(ctx, offsets); {
		case err == nil:
			moved = time.Now()
		case errors.Is(err, kafka.ThrottlingQuotaExceeded): // Send has already waited out the throttle time
			if p.Throttled == nil {
				return nil, err
			}
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if err := p.Throttled(); err != nil {
				return nil, err
			}
			moved = time.Now()
		case !stuck || time.Since(moved) > electionTime:
			return nil, err
		default:
			if err := retry.Sleep(ctx, fetchWait); err != nil {
				return nil, err
			}
		}
	}
	return offsets, nil
}

// send sends one batch to each partition. stuck means that the error is transient, and a retry cannot duplicate
// records.
func (p *Producer) send(ctx context.Context, offsets map[int32]int64) (stuck bool, err error) {
	partitions := slices.Sorted(maps.Keys(p.waiting))
	for partition, waiting := range p.waiting {
		if p.batches[partition] == nil {
			p.batches[partition] = p.build(partition, waiting[:min(len(waiting), p.most)])
		}
	}
	for i, stored := range p.leaders.produce(ctx, partitions, p.batches) {
		partition := partitions[i]
		switch sent := int(p.batches[partition].LastOffsetDelta()) + 1; {
		case stored.Err == nil:
			delete(p.batches, partition)
			if p.sequences != nil {
				p.sequences[partition] = record.AddSequence(p.sequences[partition], int32(sent))
			}
			if _, told := offsets[partition]; !told {
				offsets[partition] = stored.Offset
			}
			if p.waiting[partition] = p.waiting[partition][sent:]; len(p.waiting[partition]) == 0 {
				delete(p.waiting, partition)
			}
		case sent > 1 && (errors.Is(stored.Err, kafka.MessageTooLarge) || errors.Is(stored.Err, kafka.RecordListTooLarge)):
			p.most = min(p.most, sent/2)
			delete(p.batches, partition)
		default:
			err = fmt.Errorf("write to partition %d of %s: %w", partition, p.leaders.Topic.Name, stored.Err)
			if !notStored(stored.Err) && (p.sequences == nil || !transient(stored.Err)) {
				return false, err
			}
		}
	}
	return err != nil, err
}

func transient(err error) bool { return errors.Is(err, ErrNoLeader) || kafka.CodeOf(err).Retriable() }

// notStored reports whether an error is transient and guarantees that nothing was appended. NOT_LEADER_OR_FOLLOWER does
// not qualify, because a broker can return it after appending.
func notStored(err error) bool {
	return err == ErrNoLeader || errors.Is(err, kafka.NotEnoughReplicas) || errors.Is(err, kafka.ThrottlingQuotaExceeded)
}

// build encodes records as a batch, compressed with the original codec of the first one. Otherwise, records that met
// the source topic's size limit could exceed the destination's.
func (p *Producer) build(partition int32, waiting []*kgo.Record) record.Batch {
	codec := record.Codec(waiting[0].Attrs.CompressionType())
	builder := p.builders[codec]
	if builder == nil {
		p.options.Codec = codec
		builder = record.NewBuilder(p.options)
		p.builders[codec] = builder
	}
	builder.Reset(0)
	if p.sequences != nil {
		builder.SetBaseSequence(p.sequences[partition])
	}
	var headers []record.Header
	for _, one := range waiting {
		headers = headers[:0]
		for _, header := range one.Headers {
			headers = append(headers, record.Header(header))
		}
		builder.Append(one.Timestamp.UnixMilli(), one.Key, one.Value, headers...)
	}
	return builder.Build()
}

func (l *Leaders) produce(ctx context.Context, partitions []int32, batches map[int32]record.Batch) []Listed {
	stored := make([]Listed, len(partitions))
	l.atLeaders(partitions, func(leader kafka.BrokerID, asked places) error {
		topic := kmsg.ProduceRequestTopic{Topic: l.Topic.Name}
		for number := range asked {
			topic.Partitions = append(topic.Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: number, Records: batches[number]})
		}
		request := kmsg.NewPtrProduceRequest()
		request.Version, request.Acks, request.TimeoutMillis = produceVersion, -1, int32(produceTimeout.Milliseconds())
		request.Topics = append(request.Topics, topic)
		response, err := l.Send(ctx, leader, request)
		if err != nil {
			return err
		}
		for _, topic := range response.(*kmsg.ProduceResponse).Topics {
			for j := range topic.Partitions {
				if i, ok := asked.take(topic.Partitions[j].Partition); ok {
					stored[i] = storedOf(&topic.Partitions[j])
				}
			}
		}
		return nil
	}, func(i int, err error) { stored[i].Err = err })
	return stored
}

func storedOf(answer *kmsg.ProduceResponseTopicPartition) Listed {
	switch code := kafka.Errno(answer.ErrorCode); {
	case code == kafka.None:
		return Listed{Offset: answer.BaseOffset}
	case len(answer.ErrorRecords) > 0 && answer.ErrorRecords[0].ErrorMessage != nil:
		return Listed{Err: fmt.Errorf("%s: %w", *answer.ErrorRecords[0].ErrorMessage, code)}
	case answer.ErrorMessage != nil:
		return Listed{Err: fmt.Errorf("%s: %w", *answer.ErrorMessage, code)}
	default:
		return Listed{Err: code}
	}
}
