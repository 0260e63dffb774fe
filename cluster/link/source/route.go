package source

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// retryFor is how long route retries, which is enough for a leader change. Callers have their own loops for longer
	// outages.
	retryFor = time.Second
	// maxParallel limits the concurrent requests of one read from the source.
	maxParallel = 16
	// maxKeys limits the topics, partitions or groups in one request, so that it does not occupy a request handler thread
	// at the source for long.
	maxKeys = 1000
)

var errOmitted = errors.New("the source's response omits it")

// Result is the outcome of a read for one topic, partition or group.
type Result[V any] struct {
	Value V
	Err   error
}

// route uses locate to find the broker for each key (a partition or group, for example), and calls read with each
// broker's keys. It retries retriable errors for up to retryFor, and returns a result for every key.
func route[K comparable, V any](ctx context.Context, c *Client, keys []K,
	locate func(context.Context, []K) map[K]Result[kafka.BrokerID], read func(*Line, []K, map[K]Result[V]) error,
) map[K]Result[V] {
	results := make(map[K]Result[V], len(keys))
	backoff, start := retry.Backoff{Min: retryFor / 5, Max: retryFor}, time.Now()
	for len(keys) > 0 {
		located, byBroker := locate(ctx, keys), map[kafka.BrokerID][]K{}
		for _, key := range keys {
			if at := located[key]; at.Err != nil {
				results[key] = Result[V]{Err: at.Err}
			} else {
				byBroker[at.Value] = append(byBroker[at.Value], key)
			}
		}
		var running errgroup.Group
		running.SetLimit(maxParallel)
		parts := make([]map[K]Result[V], len(byBroker))
		for i, broker := range slices.Sorted(maps.Keys(byBroker)) {
			running.Go(func() error {
				parts[i] = readAt(ctx, c, broker, byBroker[broker], read)
				return nil
			})
		}
		_ = running.Wait()
		for _, part := range parts {
			maps.Copy(results, part)
		}
		keys = slices.DeleteFunc(slices.Clone(keys), func(key K) bool { return !retriable(results[key].Err) })
		if wait := backoff.Next(); len(keys) == 0 || time.Since(start)+wait > retryFor || retry.Sleep(ctx, wait) != nil {
			break
		}
		// Reconnect, because the broker that located the keys may have stale metadata.
		c.dropIdle(func(line *Line) bool { return line.broker == AnyBroker })
	}
	return results
}

// readAt reads keys from one broker, and returns a result for every key.
func readAt[K comparable, V any](ctx context.Context, c *Client, broker kafka.BrokerID, keys []K,
	read func(*Line, []K, map[K]Result[V]) error,
) map[K]Result[V] {
	results := make(map[K]Result[V], len(keys))
	var err error
	for chunk := range slices.Chunk(keys, maxKeys) {
		found := make(map[K]Result[V], len(chunk))
		if err == nil {
			err = c.use(ctx, broker, func(line *Line) error { return read(line, chunk, found) })
		}
		for _, key := range chunk {
			result, ok := found[key]
			if !ok {
				result.Err = err
				if err == nil {
					result.Err = errOmitted
				}
			}
			results[key] = result
		}
	}
	return results
}

// everyBroker collects a list from all brokers. If a broker fails, it returns the error and the other brokers' items.
func everyBroker[V any](ctx context.Context, c *Client, list func(*Line) ([]V, error)) ([]V, error) {
	metadata, err := c.Metadata(ctx, []string{})
	if err != nil {
		return nil, err
	}
	var running errgroup.Group
	running.SetLimit(maxParallel)
	parts := make([][]V, len(metadata.Brokers))
	for i, broker := range slices.Sorted(maps.Keys(metadata.Brokers)) {
		running.Go(func() error {
			return c.use(ctx, broker, func(line *Line) (err error) {
				parts[i], err = list(line)
				return err
			})
		})
	}
	err = running.Wait()
	return slices.Concat(parts...), err
}

func (c *Client) leaders(ctx context.Context, partitions []kafka.TopicPartition,
) map[kafka.TopicPartition]Result[kafka.BrokerID] {
	var topics []string
	for topic := range byTopic(partitions) {
		topics = append(topics, topic)
	}
	metadata, err := c.Metadata(ctx, topics)
	leaders := make(map[kafka.TopicPartition]Result[kafka.BrokerID], len(partitions))
	for _, tp := range partitions {
		leader := Result[kafka.BrokerID]{Err: err}
		if err == nil {
			leader.Value, leader.Err = metadata.leader(tp)
		}
		leaders[tp] = leader
	}
	return leaders
}

func (c *Client) coordinators(ctx context.Context, groups []string) map[string]Result[kafka.BrokerID] {
	const batchedFrom = 4
	type result = Result[kafka.BrokerID]
	return readAt(ctx, c, AnyBroker, groups, func(line *Line, groups []string, found map[string]result) error {
		// Refresh the broker addresses, because a coordinator's may have changed.
		if _, err := line.metadata(ctx, []string{}); err != nil {
			return err
		}
		for batch := range slices.Chunk(groups, line.batchSize(kmsg.FindCoordinator, batchedFrom)) {
			request := &kmsg.FindCoordinatorRequest{CoordinatorKey: batch[0], CoordinatorKeys: batch}
			response, err := call[*kmsg.FindCoordinatorResponse](ctx, line, request, batchedFrom)
			if err != nil {
				return err
			}
			if response.Version < batchedFrom {
				found[batch[0]] = result{kafka.BrokerID(response.NodeID), errorOf(response.ErrorCode)}
			}
			for _, one := range response.Coordinators {
				found[one.Key] = result{kafka.BrokerID(one.NodeID), errorOf(one.ErrorCode)}
			}
		}
		return nil
	})
}

// batchSize returns the number of keys to send per request: maxKeys if the broker supports version batchedFrom of api,
// and otherwise 1.
func (l *Line) batchSize(api kmsg.Key, batchedFrom int16) int {
	if l.Version(api.Int16()) < batchedFrom {
		return 1
	}
	return maxKeys
}

func permanent(err error) bool {
	return slices.ContainsFunc([]error{ErrSelf, ErrOtherCluster, ErrConfig, ErrAuthentication, ErrUnsupported},
		func(kind error) bool { return errors.Is(err, kind) })
}

func retriable(err error) bool {
	if code, ok := errors.AsType[kafka.Errno](err); ok {
		return code.Retriable() && code != kafka.UnknownTopicOrPartition
	}
	return err != nil && !permanent(err)
}

func errorOf(code int16) error {
	if code == 0 {
		return nil
	}
	return kafka.Errno(code)
}

func textOf(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
