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
}

func sizeOf(state replica.LogState) logSize {
	return logSize{state.Bytes, state.LogStartOffset, state.LocalLogStartOffset, state.LogEndOffset}
}

// logSizes holds a broker's log sizes by topic and partition.
type logSizes map[string]map[int32]logSize

// ServeSizes registers the handler by which a broker reports the sizes of its logs to the controller.
func ServeSizes(brokers rpc.Brokers, replicas *replica.Manager) {
	sizesRPC.Serve(brokers, func(context.Context, struct{}) (logSizes, error) {
		sizes := logSizes{}
		for _, partition := range replicas.Partitions() {
			log, err := partition.Log()
			if err != nil {
				continue
			}
			tp := partition.TopicPartition()
			if sizes[tp.Topic] == nil {
				sizes[tp.Topic] = map[int32]logSize{}
			}
			sizes[tp.Topic][tp.Partition] = sizeOf(replica.DescribeLog(log, replica.NoUploadLag))
		}
		return sizes, nil
	})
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
