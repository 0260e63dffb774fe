package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/broker/group/streams/topology"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// streamsGroupHeartbeat serves StreamsGroupHeartbeat v0–v1 (KIP-1071). If the coordinator reports missing internal
// topics, the handler creates them before it responds. A creation error is appended to the detail of the
// MISSING_INTERNAL_TOPICS status.
func (h *Handlers) streamsGroupHeartbeat(req *wire.Request, request *kmsg.StreamsGroupHeartbeatRequest) wire.Reply {
	if err := h.admitStreamsHeartbeat(req, request); err != nil {
		response := streams.NewResponse().StreamsGroupHeartbeatResponse
		response.ErrorCode, response.ErrorMessage = fail(err)
		return now(req, response)
	}
	conn, clientID := req.Conn, req.ClientID
	promised := h.options.Groups.StreamsHeartbeat(request, h.clientOf(req))
	return awaitAll(req, []*promise{promised}, func(bodies []kmsg.Response) kmsg.Response {
		response := bodies[0].(*streams.Response)
		for i := range response.Status {
			if status := &response.Status[i]; status.StatusCode == topology.MissingInternalTopics {
				if err := h.createStreamsTopics(conn, clientID, response.Missing); err != nil {
					status.StatusDetail += fmt.Sprintf(" Creation failed: %.1000s.", err)
				}
			}
		}
		return response.StreamsGroupHeartbeatResponse
	})
}

// admitStreamsHeartbeat checks the caller's permissions and the names of the topology's topics. If a topic is unknown,
// it catches up with the metadata, because the topic may just have been created through another broker.
func (h *Handlers) admitStreamsHeartbeat(req *wire.Request, request *kmsg.StreamsGroupHeartbeatRequest) error {
	c := h.caller(req)
	if err := c.need(access.Read, acl.Group(request.Group)); err != nil || request.Topology == nil {
		return err
	}
	topics := topology.TopicsOf(request.Topology.Subtopologies)
	for _, name := range topics {
		if kafka.IsInternalTopic(name) || name == shareStateTopicName {
			return fmt.Errorf("a topology must not use the internal topic %s: %w", name, kafka.StreamsInvalidTopology)
		}
		if _, reason := fail(image.CheckTopicName(name)); reason != nil {
			return fmt.Errorf("%s: %w", *reason, kafka.StreamsInvalidTopology)
		}
	}
	if err := c.needToDescribe(topics); err != nil {
		return err
	}
	img := h.options.Metadata.Image()
	if slices.ContainsFunc(topics, func(name string) bool {
		_, exists := img.TopicInfo(name)
		return !exists
	}) {
		h.catchUp(req.Conn)
	}
	return nil
}

// shareStateTopicName is an internal topic of Kafka that firn does not have.
const shareStateTopicName = "__share_group_state"

func (c caller) needToDescribe(topics []string) error {
	for _, name := range topics {
		if err := c.need(access.Describe, acl.Topic(name)); err != nil {
			return err
		}
	}
	return nil
}
