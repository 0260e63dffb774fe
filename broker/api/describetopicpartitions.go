package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// maxDescribedPartitions caps the partitions in one DescribeTopicPartitions response. It equals the default of Kafka's
// max.request.partition.size.limit.
const maxDescribedPartitions = 2000

// describeTopicPartitions serves DescribeTopicPartitions v0 (KIP-966), which returns topic metadata in pages. An empty
// topic list means all topics. The optional cursor is the start of the page, and must refer to one of the requested
// topics.
func (h *Handlers) describeTopicPartitions(req *wire.Request, request *kmsg.DescribeTopicPartitionsRequest) wire.Reply {
	page := describedPage{
		image: h.options.Metadata.Image(), response: kmsg.NewPtrDescribeTopicPartitionsResponse(),
		caller: h.caller(req), left: min(maxDescribedPartitions, max(int(request.ResponsePartitionLimit), 1)),
	}
	page.unlisted = h.unlisted(page.image, req.Conn)
	if cursorFits(request) {
		page.describe(request)
	} else {
		page.reject(request)
	}
	return now(req, page.response)
}

// cursorFits reports whether the cursor, if any, is valid for the requested topics.
func cursorFits(request *kmsg.DescribeTopicPartitionsRequest) bool {
	cursor := request.Cursor
	if cursor == nil {
		return true
	}
	return cursor.Partition >= 0 && (len(request.Topics) == 0 ||
		slices.ContainsFunc(request.Topics, func(asked kmsg.DescribeTopicPartitionsRequestTopic) bool {
			return asked.Topic == cursor.Topic
		}))
}

// describedPage builds one page of the response.
type describedPage struct {
	caller   caller
	image    *image.Image
	response *kmsg.DescribeTopicPartitionsResponse
	unlisted []int32 // live brokers that the client cannot reach
	left     int     // partitions that still fit
}

func (p *describedPage) describe(request *kmsg.DescribeTopicPartitionsRequest) {
	var names []string
	for _, topic := range request.Topics {
		names = append(names, topic.Topic)
	}
	if len(names) == 0 {
		for topic := range p.image.Topics() {
			if p.caller.SeesTopic(topic.Name) {
				names = append(names, topic.Name)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	first := int32(0)
	if cursor := request.Cursor; cursor != nil {
		at, found := slices.BinarySearch(names, cursor.Topic)
		names = names[at:]
		if found {
			first = cursor.Partition
		}
	}
	for _, name := range names {
		if !p.topic(name, first) {
			return
		}
		first = 0
	}
}

// reject reports an invalid cursor for each topic, because the response has no top-level error.
func (p *describedPage) reject(request *kmsg.DescribeTopicPartitionsRequest) {
	for i := range request.Topics {
		result := kmsg.NewDescribeTopicPartitionsResponseTopic()
		result.Topic, result.ErrorCode = &request.Topics[i].Topic, int16(kafka.InvalidRequest)
		result.AuthorizedOperations = authorizedOperationsUnknown
		p.response.Topics = append(p.response.Topics, result)
	}
}

// topic adds the named topic to the page, starting at partition first. If the topic does not fit completely, it sets
// the next cursor and returns false.
func (p *describedPage) topic(name string, first int32) (more bool) {
	if p.left == 0 {
		p.stopAt(name, first)
		return false
	}
	result := kmsg.NewDescribeTopicPartitionsResponseTopic()
	result.Topic = &name
	if err := p.caller.need(access.Describe, acl.Topic(name)); err != nil {
		result.ErrorCode = int16(kafka.CodeOf(err))
		p.response.Topics = append(p.response.Topics, result)
		return true
	}
	result.AuthorizedOperations = p.caller.operations(allTopicOperations, acl.Topic(name))
	topic, ok := p.image.Topic(name)
	if !ok {
		result.ErrorCode = int16(kafka.UnknownTopicOrPartition)
		if image.CheckTopicName(name) != nil {
			result.ErrorCode = int16(kafka.InvalidTopic)
		}
		p.response.Topics = append(p.response.Topics, result)
		return true
	}
	result.TopicID, result.IsInternal = topic.ID, topic.Internal
	described := metadataTopic(p.image, topic).Partitions
	markUnlisted(described, p.unlisted, listenerNotFoundFrom)
	for i := int(first); i < len(described); i++ {
		if p.left == 0 {
			p.stopAt(name, int32(i))
			break
		}
		p.left--
		from := &described[i]
		partition := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		partition.Partition = from.Partition // Unlike in Metadata, a leaderless partition has leader −1 but no error code.
		partition.LeaderID, partition.LeaderEpoch = from.Leader, from.LeaderEpoch
		partition.Replicas, partition.ISR, partition.OfflineReplicas = from.Replicas, from.ISR, from.OfflineReplicas
		partition.EligibleLeaderReplicas = kafka.BrokerNumbers(topic.Partitions[i].Eligible)
		partition.LastKnownELR = kafka.BrokerNumbers(lastKnownEligible(topic.Partitions[i]))
		result.Partitions = append(result.Partitions, partition)
	}
	p.response.Topics = append(p.response.Topics, result)
	return p.response.NextCursor == nil
}

// lastKnownEligible returns the partition's last known eligible leader replicas (KIP-966): the replicas that it waits
// for when no replica is in sync or eligible to lead.
func lastKnownEligible(p *image.Partition) []kafka.BrokerID {
	switch {
	case len(p.ISR)+len(p.Eligible) > 0:
		return nil
	case len(p.Replicas) == 1:
		return p.Replicas // the sole replica is the only possible leader
	}
	return p.Witnesses
}

func (p *describedPage) stopAt(topic string, partition int32) {
	cursor := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	cursor.Topic, cursor.Partition = topic, partition
	p.response.NextCursor = &cursor
}
