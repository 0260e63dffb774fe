package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// The versions of OffsetForLeaderEpoch and ListOffsets that are sent to the source. Like the fetches, both requests
// carry the source's leader epoch, so all responses describe the same log.
const epochsVersion, offsetsVersion = 4, 7

var errOmitted = errors.New("the source omitted the partition from its response")

// compareAll compares the partitions' logs with the source's, and starts fetching each partition whose log agrees.
func (t *task) compareAll(ctx context.Context, due []*partition) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	topics, client, err := t.describe(ctx, due)
	byLeader := map[kafka.BrokerID][]*comparison{}
	for _, p := range due {
		c := &comparison{partition: p, err: err}
		if err == nil {
			c.err = c.locate(topics[p.TopicPartition().Topic])
		}
		if c.err != nil {
			c.giveUp()
			continue
		}
		byLeader[c.leader] = append(byLeader[c.leader], c)
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		asking.Go(func() {
			err := ask(ctx, client, byLeader[leader])
			for _, c := range byLeader[leader] {
				if c.err = cmp.Or(err, c.err); c.err != nil {
					c.giveUp()
				} else if err := c.conclude(ctx); err != nil {
					c.fail(nil, err)
				}
			}
		})
	}
}

func (t *task) describe(ctx context.Context, due []*partition) (map[string]*source.Topic, *source.Client, error) {
	client, err := t.source()
	if err != nil {
		return nil, nil, err
	}
	var names []string
	for _, p := range due {
		names = append(names, p.TopicPartition().Topic)
	}
	metadata, err := client.Metadata(ctx, slices.Compact(names))
	if err != nil {
		return nil, nil, err
	}
	topics := map[string]*source.Topic{}
	for i := range metadata.Topics {
		topics[metadata.Topics[i].Name] = &metadata.Topics[i]
	}
	return topics, client, nil
}

// ask fills in the comparisons from one broker of the source: the log start offset, the end offset, and the offset at
// which the local log's latest leader epoch ends there. That broker must lead all the partitions, which must be ordered
// by topic.
func ask(ctx context.Context, client *source.Client, all []*comparison) error {
	epochs, err := askEpochs(ctx, client, all)
	if err != nil {
		return err
	}
	starts, err := askOffsets(ctx, client, all, replica.TimestampEarliest)
	if err != nil {
		return err
	}
	ends, err := askOffsets(ctx, client, all, replica.TimestampLatest)
	if err != nil {
		return err
	}
	for _, c := range all {
		start, err := starts.of(c)
		c.start, c.startEpoch, c.err, c.end, c.epochEnd.EndOffset = start.EndOffset, start.Epoch, err, -1, -1
		if end, err := ends.of(c); err == nil { // a new leader may not know its end offset yet
			c.end = end.EndOffset
		}
		if c.err == nil && c.hasEpochs() {
			c.epochEnd, c.err = epochs.of(c)
		}
	}
	readTombstoneLives(ctx, client, all)
	return nil
}

type result struct {
	code   int16
	epoch  int32
	offset int64
}

type results map[kafka.TopicPartition]result

func (r results) of(c *comparison) (epochs.End, error) {
	one, found := r[c.TopicPartition()]
	switch {
	case !found:
		return epochs.End{}, errOmitted
	case one.code != 0:
		return epochs.End{}, fmt.Errorf("broker %d of the source: %w", c.leader, kafka.Errno(one.code))
	}
	return epochs.End{Epoch: kafka.LeaderEpoch(one.epoch), EndOffset: one.offset}, nil
}

func askEpochs(ctx context.Context, client *source.Client, all []*comparison) (results, error) {
	request, found := kmsg.NewPtrOffsetForLeaderEpochRequest(), results{}
	request.Version, request.ReplicaID = epochsVersion, int32(kafka.NoBroker)
	for _, c := range all {
		if !c.hasEpochs() {
			continue
		}
		tp := c.TopicPartition()
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != tp.Topic {
			request.Topics = append(request.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: tp.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition: tp.Partition, CurrentLeaderEpoch: int32(c.epoch), LeaderEpoch: int32(c.latest),
		})
	}
	if len(request.Topics) == 0 {
		return found, nil
	}
	response, err := client.Request(ctx, all[0].leader, request)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, one := range topic.Partitions {
			tp := kafka.TopicPartition{Topic: topic.Topic, Partition: one.Partition}
			found[tp] = result{one.ErrorCode, one.LeaderEpoch, one.EndOffset}
		}
	}
	return found, nil
}

func askOffsets(ctx context.Context, client *source.Client, all []*comparison, timestamp int64) (results, error) {
	request, found := kmsg.NewPtrListOffsetsRequest(), results{}
	request.Version, request.ReplicaID = offsetsVersion, int32(kafka.NoBroker)
	for _, c := range all {
		tp := c.TopicPartition()
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != tp.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition: tp.Partition, CurrentLeaderEpoch: int32(c.epoch), Timestamp: timestamp,
		})
	}
	response, err := client.Request(ctx, all[0].leader, request)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, one := range topic.Partitions {
			tp := kafka.TopicPartition{Topic: topic.Topic, Partition: one.Partition}
			found[tp] = result{one.ErrorCode, one.LeaderEpoch, one.Offset}
		}
	}
	return found, nil
}
