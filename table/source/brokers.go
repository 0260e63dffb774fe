package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

const (
	// fetchStallTimeout is how long fetches and other broker requests are retried without progress. It outlasts a leader
	// change, or a broker's first read from its bucket.
	fetchStallTimeout = time.Minute
	fetchPause        = 250 * time.Millisecond
	fetchWait         = 500 * time.Millisecond
	// leaderAge is how long leader metadata is cached while fetches succeed.
	leaderAge = time.Minute
)

// Brokers reads a topic through the Kafka protocol. It sends raw Fetch requests, because a consumer would allocate
// each record and silently skip offsets without records.
type Brokers struct {
	Client  *kgo.Client
	Topic   string
	TopicID kafka.TopicID
	// StallTimeout is how long requests are retried without progress, if that is longer than a minute.
	StallTimeout time.Duration

	// attached is true for a topic on a read replica, and linked for a topic that a link copies. LeaderEpochs updates
	// both.
	attached, linked bool
}

var (
	errMadeAnew = errors.New("the topic was deleted and recreated")
	errNothing  = errors.New("the leader returns no records")
)

// read visits the batches of a range. Unless r.Glance is set, it sends the next fetch while the previous one's batches
// are being visited.
func (b *Brokers) read(ctx context.Context, r Reading, visit func(record.Batch) error) error {
	visitAll := func(batches []record.Batch) error {
		for _, batch := range batches {
			if err := visit(batch); err != nil {
				return err
			}
		}
		return nil
	}
	if r.Glance {
		return b.fetchAll(ctx, r, glanceBytes, visitAll)
	}
	var visiting errgroup.Group
	err := b.fetchAll(ctx, r, requestBytes, func(batches []record.Batch) error {
		if err := visiting.Wait(); err != nil {
			return err
		}
		visiting.Go(func() error { return visitAll(batches) })
		return nil
	})
	return cmp.Or(visiting.Wait(), err) // prefer visit's error, because the caller would continue past a GapError
}

func (b *Brokers) fetchAll(ctx context.Context, r Reading, maxBytes int32, take func([]record.Batch) error) error {
	for age, moved := leaderAge, time.Now(); r.From < r.To; {
		batches, next, err := b.fetch(ctx, r, maxBytes, age)
		if err == nil {
			if err := take(batches); err != nil {
				return err
			}
			r.From, age, moved = next, leaderAge, time.Now()
			continue
		}
		if ctx.Err() == nil && (isFinal(err) || time.Since(moved) > b.stallTimeout()) {
			return fmt.Errorf("fetch offset %d of partition %d: %w", r.From, r.Partition, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(fetchPause):
			age = fetchPause
		}
	}
	return nil
}

func (b *Brokers) stallTimeout() time.Duration { return max(b.StallTimeout, fetchStallTimeout) }

// isFinal reports whether an error is not worth retrying.
func isFinal(err error) bool {
	var code *kerr.Error
	if errors.As(err, &code) {
		return !code.Retriable && code != kerr.FencedLeaderEpoch
	}
	return errors.Is(err, errMadeAnew) || errors.As(err, new(*GapError)) ||
		errors.As(err, new(*record.CorruptError))
}

// fetch sends one Fetch request. On success, next is greater than r.From.
func (b *Brokers) fetch(ctx context.Context, r Reading, maxBytes int32, age time.Duration) (
	batches []record.Batch, next int64, err error,
) {
	leader, err := b.leader(ctx, r.Partition, age)
	if err != nil {
		return nil, 0, err
	}
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.CurrentLeaderEpoch = r.Partition, leader.LeaderEpoch
	partition.FetchOffset, partition.PartitionMaxBytes = r.From, maxBytes
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, maxBytes, int32(fetchWait.Milliseconds())
	request.IsolationLevel = 1 // read committed
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: b.Topic, TopicID: b.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
	}
	response, err := request.RequestWith(ctx, b.Client.Broker(int(leader.Leader)))
	if err != nil {
		return nil, 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 { // for example when throttled
		return nil, 0, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errNothing)
	}
	answer := &response.Topics[0].Partitions[0]
	if answer.ErrorCode == kerr.OffsetOutOfRange.Code {
		return nil, 0, b.outOfRange(ctx, r.Range)
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return nil, 0, err
	}
	if batches, next, err = committed(answer, r); err == nil && next == r.From {
		err = errNothing
	}
	return batches, next, err
}

func (b *Brokers) leader(ctx context.Context, partition int32, age time.Duration) (
	*kmsg.MetadataResponseTopicPartition, error,
) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &b.Topic}}
	response, err := b.Client.RequestCachedMetadata(ctx, request, age)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return nil, err
		}
		if topic.TopicID != b.TopicID {
			return nil, errMadeAnew
		}
		for i := range topic.Partitions {
			if p := &topic.Partitions[i]; p.Partition == partition && p.Leader >= 0 {
				return p, nil
			}
		}
	}
	return nil, kerr.LeaderNotAvailable
}

// outOfRange returns a GapError if the log start offset is above r.From, and otherwise OFFSET_OUT_OF_RANGE.
func (b *Brokers) outOfRange(ctx context.Context, r Range) error {
	starts, err := kadm.NewClient(b.Client).ListStartOffsets(ctx, b.Topic)
	switch start, found := starts.Lookup(b.Topic, r.Partition); {
	case !found || start.Err != nil:
		return cmp.Or(start.Err, err, records.ErrIncompleteResponse)
	case start.Offset > r.From:
		return &GapError{Range: Range{Partition: r.Partition, From: r.From, To: start.Offset}}
	}
	return kerr.OffsetOutOfRange
}
