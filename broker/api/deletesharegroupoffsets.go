package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// deleteShareGroupOffsets serves DeleteShareGroupOffsets v0, which deletes an empty share group's offsets for all
// partitions of the given topics.
func (h *Handlers) deleteShareGroupOffsets(req *wire.Request, request *kmsg.DeleteShareGroupOffsetsRequest) wire.Reply {
	c, who, group := h.caller(req), whoOf(req.Conn), h.groupNamed(request.GroupID)
	if err := c.need(access.Delete, acl.Group(group)); err != nil {
		return rejected(req, request, err)
	}
	topics := make([]kmsg.DeleteShareGroupOffsetsResponseTopic, len(request.Topics))
	for i, asked := range request.Topics {
		id, err := readableTopic(c, h.options.Metadata.Image(), asked.Topic)
		topics[i].Topic, topics[i].TopicID = asked.Topic, id
		topics[i].ErrorCode, topics[i].ErrorMessage = fail(err)
	}
	promised := h.options.Groups.DeleteShareStates(group, topics)
	return afterwards(await(req, promised), func() {
		response, err := responseSoFar[*kmsg.DeleteShareGroupOffsetsResponse](promised)
		if err == nil {
			err = kafka.Errno(response.ErrorCode)
		}
		for _, topic := range topics {
			outcome := cmp.Or(kafka.Errno(topic.ErrorCode), kafka.CodeOf(err))
			h.auditChange(who, outcome, "offsets deleted", "group", group, "topic", topic.Topic)
		}
	})
}
