package records

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// defaultBatchBytes is the batch size limit for a topic whose max.message.bytes is unknown. It is slightly below
	// Kafka's default for that setting.
	defaultBatchBytes = 1_000_012
	// MinBatchBytes is the lowest batch size limit that kgo accepts.
	MinBatchBytes = 512
	// MaxBatchBytes is the highest batch size limit that is passed to kgo. A batch of this size still fits in a request.
	MaxBatchBytes = 96 << 20
	// BatchOverhead is a lower bound on the bytes that a batch with one record needs in addition to the record's content.
	BatchOverhead = 61 + 6
)

// TopicLimits caches the limits that topics impose on a producer. Of fetches a topic's limits on first use.
type TopicLimits struct {
	batchBytes int32 // the producer's own batch size limit; 0 means that each topic's limit applies

	mu    sync.Mutex // guards the field below
	known map[string]TopicLimit
}

// TopicLimit holds the limits of one topic.
type TopicLimit struct {
	Partitions int32
	MaxBytes   int32 // max.message.bytes clamped to [MinBatchBytes, MaxBatchBytes], or a default if it is unknown
	Rules      TopicRules
}

// NewTopicLimits returns an empty cache. batchBytes is the producer's own batch size limit, or 0.
func NewTopicLimits(batchBytes int32) *TopicLimits {
	return &TopicLimits{batchBytes: batchBytes, known: make(map[string]TopicLimit)}
}

// Of returns a topic's limits, fetching them from the cluster unless they are cached. Only one goroutine may call it,
// but the other methods may run concurrently.
func (l *TopicLimits) Of(ctx context.Context, admin *kadm.Client, topic string) (TopicLimit, error) {
	if limit, ok := l.Known(topic); ok {
		return limit, nil
	}
	detail, err := findTopic(ctx, admin, topic)
	if err != nil {
		return TopicLimit{}, err
	}
	limit := TopicLimit{Partitions: int32(len(detail.Partitions)), MaxBytes: defaultBatchBytes}
	configs, err := admin.DescribeTopicConfigs(ctx, topic)
	if ctxErr := context.Cause(ctx); ctxErr != nil {
		return limit, ctxErr
	}
	limit.Rules = AssumedRules()
	if resource, _ := configs.On(topic, nil); len(resource.Configs) > 0 {
		limit.Rules = RulesOf(resource.Configs)
	}
	if err == nil { // otherwise keep the default: the user may lack DescribeConfigs permission
		limit.MaxBytes = MaxMessageBytes(configs, topic)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known[topic] = limit
	return limit, nil
}

// Known returns a topic's cached limits. ok is false if Of has not fetched them yet.
func (l *TopicLimits) Known(topic string) (limit TopicLimit, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit, ok = l.known[topic]
	return limit, ok
}

// ForBatch returns the maximum size in bytes of a batch that kgo may build for topic.
func (l *TopicLimits) ForBatch(topic string) int32 {
	if l.batchBytes != 0 {
		return l.batchBytes
	}
	if limit, ok := l.Known(topic); ok {
		return limit.MaxBytes
	}
	return defaultBatchBytes
}

// Topics returns the sorted names of the topics whose limits are cached.
func (l *TopicLimits) Topics() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string{}, slices.Sorted(maps.Keys(l.known))...)
}

// MaxMessageBytes returns the topic's max.message.bytes, clamped to [MinBatchBytes, MaxBatchBytes], or
// defaultBatchBytes if configs lacks the setting.
func MaxMessageBytes(configs kadm.ResourceConfigs, topic string) int32 {
	resource, err := configs.On(topic, nil)
	if err != nil || resource.Err != nil {
		return defaultBatchBytes
	}
	for _, config := range resource.Configs {
		if config.Key == "max.message.bytes" {
			if limit, err := strconv.ParseInt(config.MaybeValue(), 10, 32); err == nil {
				return int32(min(max(limit, MinBatchBytes), MaxBatchBytes))
			}
		}
	}
	return defaultBatchBytes
}

// StoredSize returns a lower bound on the number of bytes that record occupies in an uncompressed batch.
func StoredSize(record *kgo.Record) int64 {
	const recordFields, headerFields = 7, 2
	return Size(record) + int64(recordFields+headerFields*len(record.Headers))
}

// Size is the number of bytes in a record's key, value and headers.
func Size(record *kgo.Record) int64 {
	size := len(record.Key) + len(record.Value)
	for _, header := range record.Headers {
		size += len(header.Key) + len(header.Value)
	}
	return int64(size)
}
