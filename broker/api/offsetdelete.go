package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// offsetDelete serves OffsetDelete v0 (KIP-496). It deletes a group's offsets for topics to which no member
// subscribes.
func (h *Handlers) offsetDelete(req *wire.Request, request *kmsg.OffsetDeleteRequest) wire.Reply {
	img := h.options.Metadata.Image()
	var unknown []kmsg.OffsetDeleteResponseTopic
	known := *request
	known.Group, known.Topics = h.groupNamed(request.Group), nil
	c := h.caller(req)
	if err := c.need(access.Delete, acl.Group(known.Group)); err != nil {
		return rejected(req, request, err)
	}
	for _, topic := range request.Topics {
		found, ok := img.TopicInfo(topic.Topic)
		code := kafka.UnknownTopicOrPartition
		if err := c.need(access.Read, acl.Topic(topic.Topic)); err != nil {
			ok, code = false, kafka.CodeOf(err)
		}
		there := kmsg.OffsetDeleteRequestTopic{Topic: topic.Topic}
		missing := kmsg.OffsetDeleteResponseTopic{Topic: topic.Topic}
		for _, partition := range topic.Partitions {
			if ok && found.Has(partition.Partition) {
				there.Partitions = append(there.Partitions, partition)
				continue
			}
			missing.Partitions = append(missing.Partitions, kmsg.OffsetDeleteResponseTopicPartition{
				Partition: partition.Partition, ErrorCode: int16(code),
			})
		}
		if len(there.Partitions) > 0 {
			known.Topics = append(known.Topics, there)
		}
		if len(missing.Partitions) > 0 {
			unknown = append(unknown, missing)
		}
	}
	promised, who := h.options.Groups.DeleteOffsets(&known), whoOf(req.Conn)
	reply := awaitAll(req, []*promise{promised}, func(bodies []kmsg.Response) kmsg.Response {
		resp := *bodies[0].(*kmsg.OffsetDeleteResponse)
		if resp.ErrorCode == 0 {
			resp.Topics = mergeDeleted(unknown, resp.Topics)
		}
		return &resp
	})
	return afterwards(reply, func() { h.auditDeletedOffsets(who, &known, promised) })
}

// auditDeletedOffsets writes an audit log entry for each topic whose offsets were, or may have been, deleted.
func (h *Handlers) auditDeletedOffsets(who audit.Who, request *kmsg.OffsetDeleteRequest, promised *promise) {
	response, err := responseSoFar[*kmsg.OffsetDeleteResponse](promised)
	if err == nil && response.ErrorCode != 0 {
		err = kafka.Errno(response.ErrorCode)
	}
	if err != nil {
		for _, topic := range request.Topics {
			h.auditChange(who, err, "offsets deleted", "group", request.Group, "topic", topic.Topic)
		}
		return
	}
	deleted := func(partition kmsg.OffsetDeleteResponseTopicPartition) bool { return partition.ErrorCode == 0 }
	for _, topic := range response.Topics {
		if slices.ContainsFunc(topic.Partitions, deleted) {
			h.auditChange(who, nil, "offsets deleted", "group", request.Group, "topic", topic.Topic)
		}
	}
}

// mergeDeleted merges the results for unknown and known partitions by topic.
func mergeDeleted(unknown, known []kmsg.OffsetDeleteResponseTopic) []kmsg.OffsetDeleteResponseTopic {
	for _, topic := range known {
		at := slices.IndexFunc(unknown, func(other kmsg.OffsetDeleteResponseTopic) bool { return other.Topic == topic.Topic })
		if at < 0 {
			unknown = append(unknown, topic)
			continue
		}
		unknown[at].Partitions = append(unknown[at].Partitions, topic.Partitions...)
	}
	return unknown
}
