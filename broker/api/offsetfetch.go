package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// The first versions of OffsetFetch with each capability.
const (
	fetchAllFrom    = 2 // null topics mean all; group-level error code
	fetchGroupsFrom = 8 // several groups per request
)

// offsetFetch serves OffsetFetch v1–v10, which returns committed offsets. An unknown group, or a partition without a
// committed offset, yields offset −1 and no error. v7 adds stable offsets (KIP-447), v8 several groups per request
// (KIP-709), v9 the member id and epoch (KIP-848), and v10 topic ids.
func (h *Handlers) offsetFetch(req *wire.Request, request *kmsg.OffsetFetchRequest) wire.Reply {
	c := h.caller(req)
	img, asked, stale := h.options.Metadata.Image(), fetchedGroups(request), false
	limitRepeatedPartitions(asked)
	if slices.ContainsFunc(asked, func(one kmsg.OffsetFetchRequestGroup) bool { return mayLackTopics(img, &one) }) {
		req.Conn.BeforeWait()
		stale = h.options.Metadata.CatchUp(req.Conn.Context) != nil
		img = h.options.Metadata.Image()
	}
	if len(asked) == 0 {
		return now(req, kmsg.NewPtrOffsetFetchResponse())
	}
	var unknown [][]kmsg.OffsetFetchResponseGroupTopic
	results, all := h.newGroupResults(), asked
	asked = asked[:0]
	for _, one := range all {
		if one.Topics == nil && results.tooMany(one.Group) {
			continue
		}
		asked, unknown = append(asked, one), append(unknown, nil)
		one.Group = h.groupNamed(one.Group)
		denied := c.need(access.Describe, acl.Group(one.Group))
		full := results.full() // also accounts for the previous result
		if err := cmp.Or(denied, full); err != nil {
			results.add(kept(group.FetchRejected(one.Group, kafka.CodeOf(err))))
			continue
		}
		unknown[len(unknown)-1] = resolveFetched(c, img, &one, request.Version >= offsetTopicIDsFrom)
		if stale && one.Topics != nil && mayLackTopics(img, &one) || awaitsSource(img, &one) {
			results.add(kept(group.FetchRejected(one.Group, kafka.CoordinatorLoadInProgress)))
			continue
		}
		results.add(h.options.Groups.Fetch(&one, request.RequireStable))
	}
	return awaitDescribed(req, results.promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrOffsetFetchResponse()
		for i, body := range bodies {
			one := body.(*kmsg.OffsetFetchResponse).Groups[0]
			one.Group = asked[i].Group
			if asked[i].Topics == nil {
				one.Topics = slices.DeleteFunc(one.Topics, func(topic kmsg.OffsetFetchResponseGroupTopic) bool {
					return !c.SeesTopic(topic.Topic)
				})
			}
			switch {
			case one.ErrorCode == 0 && asked[i].Topics == nil && request.Version >= offsetTopicIDsFrom:
				one.Topics = fetchedIDs(img, one.Topics)
			case one.ErrorCode == 0:
				one.Topics = append(one.Topics, unknown[i]...)
			}
			resp.Groups = append(resp.Groups, one)
		}
		if request.Version < fetchGroupsFrom {
			flattenFetched(resp, request)
		}
		return resp
	})
}

// limitRepeatedPartitions removes duplicate partitions from a request once they exceed maxRepeats or maxRepeatedBytes.
// Each duplicate would copy an offset's metadata into the response.
func limitRepeatedPartitions(groups []kmsg.OffsetFetchRequestGroup) {
	const metadataBytes = 4 << 10 // the default of offset.metadata.max.bytes
	type offset struct {
		group string
		at    sessionKey
	}
	var named repeats[offset]
	for _, one := range groups {
		for i := range one.Topics {
			topic := &one.Topics[i]
			topic.Partitions = slices.DeleteFunc(slices.Clone(topic.Partitions), func(partition int32) bool {
				defer named.assume(metadataBytes)
				return named.tooMany(offset{one.Group, sessionKey{topic.Topic, topic.TopicID, partition}})
			})
		}
	}
}

// mayLackTopics reports whether img might be missing a topic that an OffsetFetch covers. A topic can appear with
// committed offsets already in place, through an undo, an attached bucket or a link. With stale metadata the consumer
// would get no offset, and would apply auto.offset.reset.
func mayLackTopics(img *image.Image, asked *kmsg.OffsetFetchRequestGroup) bool {
	if asked.Topics == nil {
		for range img.DeletedTopics() {
			return true
		}
		return len(img.Attachments())+len(img.Links()) > 0
	}
	return slices.ContainsFunc(asked.Topics, func(topic kmsg.OffsetFetchRequestGroupTopic) bool {
		_, found := img.TopicInfo(topic.Topic)
		if id := kafka.TopicID(topic.TopicID); !id.IsZero() {
			_, found = img.TopicInfoByID(id)
		}
		return !found
	})
}

// awaitsSource reports whether a requested topic belongs to a read replica that, after a restore, has not yet read the
// source cluster's checkpoint. The group may have offsets in that checkpoint.
func awaitsSource(img *image.Image, asked *kmsg.OffsetFetchRequestGroup) bool {
	return len(img.Attachments()) > 0 && slices.ContainsFunc(asked.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		topic, _ := img.TopicInfo(t.Topic)
		first, found := img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID})
		return found && topic.Attached() && first.Tier == nil
	})
}

// fetchedGroups returns a request's groups in the format of v8 and later. Earlier versions have a single group.
func fetchedGroups(request *kmsg.OffsetFetchRequest) []kmsg.OffsetFetchRequestGroup {
	if request.Version >= fetchGroupsFrom {
		return request.Groups
	}
	one := kmsg.NewOffsetFetchRequestGroup()
	one.Group = request.Group
	if request.Topics != nil || request.Version < fetchAllFrom {
		one.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(request.Topics))
	}
	for i, topic := range request.Topics {
		one.Topics[i].Topic, one.Topics[i].Partitions = topic.Topic, topic.Partitions
	}
	return []kmsg.OffsetFetchRequestGroup{one}
}

// resolveFetched fills in the missing name or id of each topic in asked. It removes topics whose id is unknown or that
// the caller may not describe, and returns error responses for them. It keeps unknown names, which may still have
// offsets.
func resolveFetched(c caller, img *image.Image, asked *kmsg.OffsetFetchRequestGroup, byID bool,
) []kmsg.OffsetFetchResponseGroupTopic {
	if asked.Topics == nil {
		return nil
	}
	known, unknown := asked.Topics[:0:0], []kmsg.OffsetFetchResponseGroupTopic(nil)
	for _, topic := range asked.Topics {
		if byID {
			found, ok := img.TopicInfoByID(topic.TopicID)
			if !ok {
				unknown = append(unknown, notFetched(topic, kafka.UnknownTopicID))
				continue
			}
			topic.Topic = found.Name
		} else if found, ok := img.TopicInfo(topic.Topic); ok {
			topic.TopicID = found.ID
		}
		if err := c.need(access.Describe, acl.Topic(topic.Topic)); err != nil {
			unknown = append(unknown, notFetched(topic, kafka.CodeOf(err)))
			continue
		}
		known = append(known, topic)
	}
	if known == nil {
		known = []kmsg.OffsetFetchRequestGroupTopic{} // nil would mean all topics
	}
	asked.Topics = known
	return unknown
}

func notFetched(asked kmsg.OffsetFetchRequestGroupTopic, code kafka.Errno) kmsg.OffsetFetchResponseGroupTopic {
	topic := kmsg.NewOffsetFetchResponseGroupTopic()
	topic.Topic, topic.TopicID = asked.Topic, asked.TopicID // the version determines which of the two is encoded
	for _, partition := range asked.Partitions {
		result := group.NoOffset(partition)
		result.ErrorCode = int16(code)
		topic.Partitions = append(topic.Partitions, result)
	}
	return topic
}

// fetchedIDs fills in the topic ids of an OffsetFetch result, and drops the topics that no longer exist.
func fetchedIDs(img *image.Image, topics []kmsg.OffsetFetchResponseGroupTopic) []kmsg.OffsetFetchResponseGroupTopic {
	kept := topics[:0]
	for _, topic := range topics {
		if found, ok := img.TopicInfo(topic.Topic); ok {
			topic.TopicID = found.ID
			kept = append(kept, topic)
		}
	}
	return kept
}

// flattenFetched converts the response to the single-group format used before v8. v1 has no group-level error code, so
// there a group's error is reported for each requested partition.
func flattenFetched(resp *kmsg.OffsetFetchResponse, request *kmsg.OffsetFetchRequest) {
	one := resp.Groups[0]
	resp.Groups, resp.ErrorCode = nil, one.ErrorCode
	if request.Version < fetchAllFrom && one.ErrorCode != 0 {
		for _, asked := range request.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic}
			for _, partition := range asked.Partitions {
				result := group.NoOffset(partition)
				result.ErrorCode = one.ErrorCode
				topic.Partitions = append(topic.Partitions, result)
			}
			one.Topics = append(one.Topics, topic)
		}
	}
	for _, topic := range one.Topics {
		flat := kmsg.NewOffsetFetchResponseTopic()
		flat.Topic = topic.Topic
		for _, partition := range topic.Partitions {
			flat.Partitions = append(flat.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: partition.Partition, Offset: partition.Offset, LeaderEpoch: partition.LeaderEpoch,
				Metadata: partition.Metadata, ErrorCode: partition.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, flat)
	}
}
