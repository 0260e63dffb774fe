package rebalance

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// sizesRPC asks a broker for the sizes of its logs.
const sizesRPC = rpc.Method[struct{}, logSizes](rpc.LogSizes)

// logSize is the encoding of a replica.LogState in sizesRPC.
type logSize struct {
	Bytes               int64 `json:"b"`
	LogStartOffset      int64 `json:"s"`
	LocalLogStartOffset int64 `json:"l"`
	LogEndOffset        int64 `json:"e"`
	// These fields are for unclean elections. Release 0.8 does not send them.
	LastEpoch *kafka.LeaderEpoch `json:"p,omitempty"`
	Offline   bool               `json:"o,omitempty"`
}

func sizeOf(state replica.LogState) logSize {
	return logSize{
		Bytes: state.Bytes, LogStartOffset: state.LogStartOffset, LocalLogStartOffset: state.LocalLogStartOffset,
		LogEndOffset: state.LogEndOffset,
	}
}

// describe returns false for a replica that has no log yet.
func describe(partition *replica.Partition) (logSize, bool) {
	offline := partition.LogIsOffline()
	log, err := partition.Log()
	if err != nil {
		return logSize{Offline: offline}, offline
	}
	size := sizeOf(replica.DescribeLog(log, replica.NoUploadLag))
	size.LastEpoch, size.Offline = new(log.EpochAt(size.LogEndOffset-1)), offline
	return size, true
}

// logSizes holds a broker's log sizes by topic and partition.
type logSizes map[string]map[int32]logSize

// ServeSizes registers the handler by which a broker reports the sizes of its logs to the controller.
func ServeSizes(brokers rpc.Brokers, replicas *replica.Manager) {
	sizesRPC.Serve(brokers, func(context.Context, struct{}) (logSizes, error) {
		sizes := logSizes{}
		for _, partition := range replicas.Partitions() {
			size, found := describe(partition)
			if !found {
				continue
			}
			tp := partition.TopicPartition()
			if sizes[tp.Topic] == nil {
				sizes[tp.Topic] = map[int32]logSize{}
			}
			sizes[tp.Topic][tp.Partition] = size
		}
		return sizes, nil
	})
}

// LogEnd is the end of a replica's log.
type LogEnd struct {
	Offset  int64
	Epoch   kafka.LeaderEpoch // of the last record; kafka.NoLeaderEpoch if that is unknown
	Offline bool              // the log cannot be used, although its log directory can
}

// LogEnds asks a broker where its logs end.
func LogEnds(ctx context.Context, brokers rpc.Brokers, broker kafka.BrokerID) (map[kafka.TopicPartition]LogEnd, error) {
	sizes, err := sizesRPC.Call(ctx, brokers, broker, struct{}{})
	if err != nil {
		return nil, fmt.Errorf("ask broker %d where its logs end: %w", broker, err)
	}
	ends := map[kafka.TopicPartition]LogEnd{}
	for topic, partitions := range sizes {
		for partition, size := range partitions {
			end := LogEnd{Offset: size.LogEndOffset, Epoch: kafka.NoLeaderEpoch, Offline: size.Offline}
			if size.LastEpoch != nil {
				end.Epoch = *size.LastEpoch
			}
			ends[kafka.TopicPartition{Topic: topic, Partition: partition}] = end
		}
	}
	return ends, nil
}

// measure asks the live brokers for their log sizes, and returns all partitions of img with their sizes.
func measure(ctx context.Context, brokers rpc.Brokers, img *image.Image) ([]balance.Partition, error) {
	requests := map[kafka.BrokerID]struct{}{}
	for _, b := range img.AliveBrokers() {
		requests[b.ID] = struct{}{}
	}
	told := map[kafka.BrokerID]logSizes{}
	for _, result := range sizesRPC.CallEach(ctx, brokers, requests) {
		if result.Err != nil {
			return nil, fmt.Errorf("failed to get partition sizes from broker %d: %w", result.Broker, result.Err)
		}
		told[result.Broker] = result.Response
	}
	var partitions []balance.Partition
	for topic := range img.Topics() {
		for i, p := range topic.Partitions {
			log := told[p.Leader][topic.Name][int32(i)]
			size := balance.Size{
				Bytes: log.Bytes, Start: log.LogStartOffset, LocalStart: log.LocalLogStartOffset, End: log.LogEndOffset,
			}
			for _, id := range p.Replicas {
				size.Most = max(size.Most, told[id][topic.Name][int32(i)].Bytes)
			}
			if p.Tier != nil {
				size.RemoteEnd = p.Tier.End
			}
			partitions = append(partitions, balance.Partition{
				ID: kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}, Replicas: p.Replicas, Leader: p.Leader,
				Size: size,
			})
		}
	}
	return partitions, nil
}
