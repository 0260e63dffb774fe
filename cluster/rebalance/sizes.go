package rebalance

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// sizesRPC returns the sizes of all replicas of a broker.
const sizesRPC = rpc.Method[struct{}, LogSizes](rpc.LogSizes)

// LogSize is what a broker has of one partition.
type LogSize struct {
	Bytes      int64 `json:"b"`
	Start      int64 `json:"s"`
	LocalStart int64 `json:"l"`
	End        int64 `json:"e"`
}

// LogSizes are by topic and partition.
type LogSizes map[string]map[int32]LogSize

// ServeSizes has a broker tell the controller the sizes of its logs.
func ServeSizes(brokers rpc.Brokers, sizes func() LogSizes) {
	sizesRPC.Serve(brokers, func(context.Context, struct{}) (LogSizes, error) { return sizes(), nil })
}

// measure gives the partitions of an image with the sizes that their leaders have.
func measure(ctx context.Context, brokers rpc.Brokers, img *image.Image) ([]balance.Partition, error) {
	requests := map[kafka.BrokerID]struct{}{}
	for _, b := range img.AliveBrokers() {
		requests[b.ID] = struct{}{}
	}
	told := map[kafka.BrokerID]LogSizes{}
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
			size := balance.Size{Bytes: log.Bytes, Start: log.Start, LocalStart: log.LocalStart, End: log.End}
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
