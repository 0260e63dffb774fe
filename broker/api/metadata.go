package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/image"
)

// metadata serves Metadata v0–v13. A null topic list (in v0, an empty one) means all topics. Topics are identified by
// name, or from v12 also by id. If both auto.create.topics.enable and the request allow it, missing topics are created
// with the broker's defaults.
func (h *Handlers) metadata(req *wire.Request, request *kmsg.MetadataRequest) wire.Reply {
	if namesIDsTooEarly(request) {
		return now(req, rejectedMetadata(request))
	}
	c, conn, failed := h.caller(req), req.Conn, map[string]int16{}
	h.warnOfUnreachableAddress(conn)
	missing := h.missingTopics(c, request, failed)
	if len(missing.Topics) == 0 && conn.Queued != nil && conn.Queued() {
		// Build the response only when it is due to be sent: a Produce request queued ahead of it may be waiting for a
		// failover, and the response should show the new leader.
		return later(req, func(context.Context) kmsg.Response { return h.metadataResponse(c, request, conn, failed) })
	}
	if len(missing.Topics) == 0 {
		return now(req, h.metadataResponse(c, request, conn, failed))
	}
	return h.mutating(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		if h.options.Metadata.CatchUp(ctx) != nil {
			// The controller is unavailable. Skip auto-creation, so as not to delay the response for existing topics.
			return h.metadataResponse(c, request, conn, failed)
		}
		for _, created := range h.createAll(ctx, c, whoOf(conn), missing).Topics {
			// A throttled topic is reported as unknown, so that the client retries.
			if created.ErrorCode != int16(kafka.ThrottlingQuotaExceeded) {
				failed[created.Topic] = created.ErrorCode
			}
		}
		return h.metadataResponse(c, request, conn, failed)
	})
}

// metadataResponse builds the response from the image that h.leaders returns. failed maps topic names to the error
// codes of their auto-creation.
func (h *Handlers) metadataResponse(c caller, request *kmsg.MetadataRequest, conn *wire.Conn,
	failed map[string]int16,
) *kmsg.MetadataResponse {
	img := h.leaders(conn)
	resp := kmsg.NewPtrMetadataResponse()
	resp.Brokers = h.brokers(h.listedBrokers(img, request, conn), conn)
	clusterID := img.ClusterID.String()
	resp.ClusterID = &clusterID
	resp.ControllerID = int32(h.controllerFor(img, conn))
	resp.AuthorizedOperations = authorizedOperationsUnknown
	if request.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = c.clusterOperations()
	}
	if asksForAll(request) {
		for topic := range img.Topics() {
			if c.SeesTopic(topic.Name) {
				resp.Topics = append(resp.Topics, metadataTopic(img, topic))
			}
		}
	} else {
		resp.Topics = h.askedTopics(c, img, request, failed)
	}
	if tagged.Asked(&request.UnknownTags) {
		markSources(img, resp.Topics)
	}
	if unlisted := h.unlisted(img, conn); len(unlisted) > 0 {
		for i := range resp.Topics {
			markUnlisted(resp.Topics[i].Partitions, unlisted, request.Version)
		}
	}
	if request.IncludeTopicAuthorizedOperations {
		for i := range resp.Topics {
			switch topic := &resp.Topics[i]; {
			case c.unchecked():
				topic.AuthorizedOperations = allTopicOperations
			case topic.Topic != nil && topic.ErrorCode != int16(kafka.TopicAuthorizationFailed):
				topic.AuthorizedOperations = c.operations(allTopicOperations, acl.Topic(*topic.Topic))
			}
		}
	}
	return resp
}

// markSources adds tagged fields to a Metadata response: the source of each attached topic, and the link of each linked
// topic.
func markSources(img *image.Image, topics []kmsg.MetadataResponseTopic) {
	for i := range topics {
		topic, _ := img.TopicInfoByID(topics[i].TopicID)
		if attachment, found := img.Attachment(topic.Source); found && topics[i].ErrorCode == 0 {
			tagged.Source{Cluster: topic.Source, Topic: attachment.SourceName(topic.Name)}.AddTo(&topics[i])
		}
		if topic.Linked() && topics[i].ErrorCode == 0 {
			tagged.AddLink(&topics[i], topic.Link.Name, topic.Link.SourceCluster)
		}
	}
}

// askedTopics describes each requested topic once, even if the request repeats it by name or id.
func (h *Handlers) askedTopics(c caller, img *image.Image, request *kmsg.MetadataRequest, failed map[string]int16,
) []kmsg.MetadataResponseTopic {
	topics := make([]kmsg.MetadataResponseTopic, 0, len(request.Topics))
	named := make(map[string]bool, len(request.Topics))
	for i := range request.Topics {
		asked := &request.Topics[i]
		result := h.metadataFor(img, asked)
		if result.Topic != nil && c.need(access.Describe, acl.Topic(*result.Topic)) != nil {
			result = kmsg.NewMetadataResponseTopic() // reveal nothing beyond the request
			result.Topic, result.TopicID, result.ErrorCode = asked.Topic, asked.TopicID, int16(kafka.TopicAuthorizationFailed)
		}
		if name := result.Topic; name != nil {
			if named[*name] {
				continue
			}
			named[*name] = true
			if result.ErrorCode != 0 && failed[*name] != 0 {
				result.ErrorCode = failed[*name]
			}
		}
		topics = append(topics, result)
	}
	return topics
}

// metadataByIDFrom is the first Metadata version that supports requesting topics by id, although the field exists from
// v10.
const metadataByIDFrom = 12

// namesIDsTooEarly reports whether a request uses topic ids in a version that has the field but does not support it.
func namesIDsTooEarly(request *kmsg.MetadataRequest) bool {
	return request.Version < metadataByIDFrom &&
		slices.ContainsFunc(request.Topics, func(asked kmsg.MetadataRequestTopic) bool {
			return asked.Topic == nil || !kafka.TopicID(asked.TopicID).IsZero()
		})
}

// rejectedMetadata returns a response with INVALID_REQUEST for each requested topic, because Metadata has no top-level
// error before v13.
func rejectedMetadata(request *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ControllerID = int32(kafka.NoBroker)
	resp.AuthorizedOperations = authorizedOperationsUnknown
	for i := range request.Topics {
		name := request.Topics[i].Topic
		if name == nil {
			name = new(string) // a null name is not allowed before v12
		}
		resp.Topics = append(resp.Topics, unknownTopic(name, request.Topics[i].TopicID, kafka.InvalidRequest))
	}
	return resp
}

func asksForAll(request *kmsg.MetadataRequest) bool {
	return request.Topics == nil || request.Version == 0 && len(request.Topics) == 0
}

// missingTopics returns a request that auto-creates the missing topics, if that is allowed. Requests before v4 cannot
// opt out. It skips internal topics, which their coordinators create with their own settings. Topics that the caller
// may not create are added to failed.
func (h *Handlers) missingTopics(c caller, request *kmsg.MetadataRequest, failed map[string]int16,
) *kmsg.CreateTopicsRequest {
	create := kmsg.NewPtrCreateTopicsRequest()
	if !h.createsTopics(request) {
		return create
	}
	img := h.options.Metadata.Image()
	var suspended map[string]bool
	for i := range request.Topics {
		name := request.Topics[i].Topic
		if name == nil || kafka.IsInternalTopic(*name) || *name == metadataTopicName || image.CheckTopicName(*name) != nil {
			continue
		}
		if _, exists := img.Topic(*name); exists || !c.SeesTopic(*name) {
			continue
		}
		if suspended == nil {
			suspended = suspendedNames(img)
		}
		if suspended[*name] {
			continue
		}
		if err := c.needTopicOr(access.Create, access.Create, *name); err != nil {
			failed[*name] = int16(kafka.CodeOf(err))
			continue
		}
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = *name, -1, -1
		create.Topics = append(create.Topics, topic)
	}
	return create
}

// suspendedNames returns the names of a read replica's deleted topics, whose deletion the source cluster may still
// undo. They must not be auto-created: consumers keep requesting them, and a new topic would occupy the name.
func suspendedNames(img *image.Image) map[string]bool {
	names := map[string]bool{}
	for deleted := range img.DeletedTopics() {
		if deleted.Topic.Attached() {
			names[deleted.Topic.Name] = true
		}
	}
	return names
}

func (h *Handlers) createsTopics(request *kmsg.MetadataRequest) bool {
	return (request.Version < 4 || request.AllowAutoTopicCreation) && !asksForAll(request) &&
		agreed(h, "auto.create.topics.enable", h.options.AutoCreateTopics)
}

func (h *Handlers) metadataFor(img *image.Image, asked *kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	if asked.Topic == nil {
		if topic, ok := img.TopicByID(asked.TopicID); ok {
			return metadataTopic(img, topic)
		}
		return unknownTopic(nil, asked.TopicID, kafka.UnknownTopicID)
	}
	if topic, ok := img.Topic(*asked.Topic); ok {
		return metadataTopic(img, topic)
	}
	if err := image.CheckTopicName(*asked.Topic); err != nil {
		return unknownTopic(asked.Topic, kafka.TopicID{}, kafka.InvalidTopic)
	}
	return unknownTopic(asked.Topic, kafka.TopicID{}, kafka.UnknownTopicOrPartition)
}

func unknownTopic(name *string, id kafka.TopicID, code kafka.Errno) kmsg.MetadataResponseTopic {
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic, topic.TopicID, topic.ErrorCode = name, id, int16(code)
	topic.IsInternal = name != nil && kafka.IsInternalTopic(*name)
	return topic
}

// metadataTopic describes a topic. It includes partitions without a live leader, because clients discard their state
// for a partition that is omitted.
func metadataTopic(img *image.Image, topic *image.Topic) kmsg.MetadataResponseTopic {
	result := kmsg.NewMetadataResponseTopic()
	result.Topic, result.TopicID, result.IsInternal = &topic.Name, topic.ID, topic.Internal
	result.AuthorizedOperations = authorizedOperationsUnknown
	result.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(topic.Partitions))
	for i := range topic.Partitions {
		spec := topic.Partitions[i]
		partition := kmsg.NewMetadataResponseTopicPartition()
		partition.Partition = int32(i)
		partition.Leader, partition.LeaderEpoch = int32(spec.Leader), int32(spec.Epoch)
		partition.Replicas, partition.ISR = kafka.BrokerNumbers(spec.Replicas), kafka.BrokerNumbers(spec.ISR)
		for _, replica := range spec.Replicas {
			if broker, alive := img.Alive(replica); !alive || !broker.Serves(spec.Directory(replica)) {
				partition.OfflineReplicas = append(partition.OfflineReplicas, int32(replica))
			}
		}
		if _, alive := img.Alive(spec.Leader); !alive {
			partition.Leader, partition.ErrorCode = int32(kafka.NoBroker), int16(kafka.LeaderNotAvailable)
		}
		result.Partitions[i] = partition
	}
	return result
}
