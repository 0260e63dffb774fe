package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// describeProducers serves DescribeProducers v0 (KIP-664), which returns the producer state of the requested
// partitions.
func (h *Handlers) describeProducers(req *wire.Request, request *kmsg.DescribeProducersRequest) wire.Reply {
	resp, named := kmsg.NewPtrDescribeProducersResponse(), repeats[kafka.TopicPartition]{}
	for i := range request.Topics {
		topic := kmsg.NewDescribeProducersResponseTopic()
		topic.Topic = request.Topics[i].Topic
		for _, partition := range request.Topics[i].Partitions {
			if named.tooMany(kafka.TopicPartition{Topic: topic.Topic, Partition: partition}) {
				continue
			}
			topic.Partitions = append(topic.Partitions, h.producersOf(h.caller(req), topic.Topic, partition))
			named.described(&topic.Partitions[len(topic.Partitions)-1])
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return now(req, resp)
}

func (h *Handlers) producersOf(c caller, topic string, partition int32) kmsg.DescribeProducersResponseTopicPartition {
	result := kmsg.NewDescribeProducersResponseTopicPartition()
	result.Partition = partition
	if err := c.need(access.Read, acl.Topic(topic)); err != nil {
		result.ErrorCode, result.ErrorMessage = fail(err)
		return result
	}
	if _, ok := h.options.Metadata.Image().Topic(topic); !ok {
		result.ErrorCode, result.ErrorMessage = fail(unknownTopicError(topic))
		return result
	}
	p, err := h.partition(topic, partition)
	if err == nil {
		err = p.CheckLeader(kafka.NoLeaderEpoch)
	}
	if err != nil {
		result.ErrorCode, result.ErrorMessage = fail(err)
		return result
	}
	log, err := p.Log()
	if err != nil {
		result.ErrorCode, result.ErrorMessage = fail(err)
		return result
	}
	for _, known := range log.Producers() {
		producer := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		producer.ProducerID, producer.ProducerEpoch = known.ProducerID, int32(known.Epoch)
		producer.LastSequence, producer.LastTimestamp = known.LastSequence, known.LastTimestamp
		producer.CoordinatorEpoch, producer.CurrentTxnStartOffset = known.CoordinatorEpoch, known.TxnStartOffset
		result.ActiveProducers = append(result.ActiveProducers, producer)
	}
	return result
}
