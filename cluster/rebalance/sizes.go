package rebalance

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// askSizes is the kind of question that asks a broker what it has of its partitions.
const askSizes byte = 'B'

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
	brokers.Serve(askSizes, rpc.JSONDuty(func(context.Context, struct{}) (LogSizes, error) { return sizes(), nil }))
}

// measure gives the partitions of an image with the sizes that their leaders have.
func measure(ctx context.Context, brokers rpc.Brokers, img *image.Image) ([]balance.Partition, error) {
	questions := map[kafka.BrokerID][]byte{}
	for _, b := range img.AliveBrokers() {
		questions[b.ID] = nil
	}
	told := map[kafka.BrokerID]LogSizes{}
	for _, answer := range brokers.AskEach(ctx, askSizes, questions) {
		sizes, err := rpc.Decode[LogSizes](answer)
		if err != nil {
			return nil, fmt.Errorf("failed to get partition sizes from broker %d: %w", answer.Broker, err)
		}
		told[answer.Broker] = sizes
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
