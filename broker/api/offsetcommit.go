package api

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// offsetTopicIDsFrom is the first version of OffsetCommit and OffsetFetch that identifies topics by id.
const offsetTopicIDsFrom = 10

// offsetCommit serves OffsetCommit v2–v10. v9 carries the member epoch of KIP-848, v10 topic ids. Topics and
// partitions that do not exist are rejected here; the group's coordinator validates the rest.
func (h *Handlers) offsetCommit(req *wire.Request, request *kmsg.OffsetCommitRequest) wire.Reply {
	// A commit without a generation may come from an admin tool, which may have mangled a group id that is not UTF-8.
	// Members send the exact id.
	if request.Generation < 0 {
		request.Group = h.groupNamed(request.Group)
	}
	c := h.caller(req)
	if err := c.need(access.Read, acl.Group(request.Group)); err != nil {
		return now(req, group.CommitRejected(request, kafka.CodeOf(err)))
	}
	known, whole := h.splitCommit(c, request)
	if !slices.ContainsFunc(known.Topics, hasCommits) {
		return now(req, whole)
	}
	return awaitAll(req, []*promise{h.options.Groups.Commit(known)}, func(bodies []kmsg.Response) kmsg.Response {
		fillCommit(whole, bodies[0].(*kmsg.OffsetCommitResponse))
		return whole
	})
}

// splitCommit prepares an OffsetCommit for the coordinator. known is the request reduced to existing, authorized
// partitions, with both topic name and id set. whole is the response for all partitions, with the errors of the
// rejected ones filled in. As in Kafka, topics requested without partitions are omitted.
func (h *Handlers) splitCommit(c caller, request *kmsg.OffsetCommitRequest) (
	known *kmsg.OffsetCommitRequest, whole *kmsg.OffsetCommitResponse,
) {
	img := h.options.Metadata.Image()
	request.Topics = slices.DeleteFunc(request.Topics, func(topic kmsg.OffsetCommitRequestTopic) bool {
		return !hasCommits(topic)
	})
	known, whole = new(kmsg.OffsetCommitRequest), group.CommitRejected(request, kafka.None)
	*known = *request
	known.Topics = nil
	for i := range request.Topics {
		topic := request.Topics[i]
		found, err := commitTopic(img, &topic.Topic, (*kafka.TopicID)(&topic.TopicID), request.Version >= offsetTopicIDsFrom)
		if !errors.Is(err, kafka.UnknownTopicID) {
			err = cmp.Or(c.need(access.Read, acl.Topic(topic.Topic)), err)
		}
		topic.Partitions = nil
		for j, partition := range request.Topics[i].Partitions {
			switch {
			case err != nil:
				whole.Topics[i].Partitions[j].ErrorCode = int16(kafka.CodeOf(err))
			case !found.Has(partition.Partition):
				whole.Topics[i].Partitions[j].ErrorCode = int16(kafka.UnknownTopicOrPartition)
			default:
				topic.Partitions = append(topic.Partitions, partition)
			}
		}
		known.Topics = append(known.Topics, topic)
	}
	return known, whole
}

func hasCommits(topic kmsg.OffsetCommitRequestTopic) bool { return len(topic.Partitions) > 0 }

// commitTopic looks up the topic of an offset commit. If byID is true, it uses *id and fills in *name; otherwise it
// uses *name and fills in *id.
func commitTopic(img *image.Image, name *string, id *kafka.TopicID, byID bool) (image.TopicInfo, error) {
	if byID {
		topic, ok := img.TopicInfoByID(*id)
		if !ok {
			return topic, kafka.UnknownTopicID
		}
		*name = topic.Name
		return topic, nil
	}
	topic, ok := img.TopicInfo(*name)
	if !ok {
		return topic, kafka.UnknownTopicOrPartition
	}
	*id = topic.ID
	return topic, nil
}

// fillCommit copies the coordinator's results, in order, into the partitions of whole that have no error yet.
func fillCommit(whole, result *kmsg.OffsetCommitResponse) {
	for i := range whole.Topics {
		next := 0
		for j := range whole.Topics[i].Partitions {
			if partition := &whole.Topics[i].Partitions[j]; partition.ErrorCode == int16(kafka.None) {
				partition.ErrorCode = result.Topics[i].Partitions[next].ErrorCode
				next++
			}
		}
	}
}
