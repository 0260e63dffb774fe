package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
)

// descriptionNotStored is the TopologyDescriptionStatus for a group without a stored description (KIP-1331). firn never
// stores one.
const descriptionNotStored = 1

// streamsGroupDescribe serves StreamsGroupDescribe v0–v1 (KIP-1071). v1 adds the assignor's name.
func (h *Handlers) streamsGroupDescribe(req *wire.Request, request *kmsg.StreamsGroupDescribeRequest) wire.Reply {
	if len(request.Groups) == 0 {
		return now(req, kmsg.NewPtrStreamsGroupDescribeResponse())
	}
	c, withStatus := h.caller(req), tagged.WantsStreamsStatus(request)
	names, promised := h.describeEach(c, request.Groups,
		func(name string) *promise { return h.options.Groups.StreamsDescribe(name, withStatus) },
		func(err error) kmsg.Response {
			rejected := []kmsg.StreamsGroupDescribeResponseGroup{{ErrorCode: int16(kafka.CodeOf(err))}}
			return &kmsg.StreamsGroupDescribeResponse{Groups: rejected}
		})
	return awaitDescribed(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrStreamsGroupDescribeResponse()
		for i, body := range bodies {
			described := body.(*kmsg.StreamsGroupDescribeResponse).Groups[0]
			if err := c.needToDescribe(topicsOfTopology(described.Topology)); err != nil {
				described = kmsg.NewStreamsGroupDescribeResponseGroup()
				described.ErrorCode, described.ErrorMessage = fail(err)
			}
			described.Group, described.AuthorizedOperations = names[i], authorizedOperationsUnknown
			for j := range described.Members {
				m := &described.Members[j]
				validText(&m.MemberID, &m.ClientID, &m.ProcessID)
				m.InstanceID, m.RackID = validOptional(m.InstanceID), validOptional(m.RackID)
			}
			if request.IncludeAuthorizedOperations && described.ErrorCode == 0 {
				described.AuthorizedOperations = c.operations(allGroupOperations, acl.Group(described.Group))
			}
			if request.IncludeTopologyDescription && described.ErrorCode == 0 {
				described.TopologyDescriptionStatus = descriptionNotStored
			}
			resp.Groups = append(resp.Groups, described)
		}
		return resp
	})
}

func topicsOfTopology(described *kmsg.StreamsGroupDescribeResponseGroupTopology) []string {
	if described == nil {
		return nil
	}
	var names []string
	for _, s := range described.Subtopologies {
		names = append(append(names, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, topic := range slices.Concat(s.StateChangelogTopics, s.RepartitionSourceTopics) {
			names = append(names, topic.Topic)
		}
	}
	return names
}

func rejectStreamsGroups(request *kmsg.StreamsGroupDescribeRequest, err error) kmsg.Response {
	response, described := kmsg.NewPtrStreamsGroupDescribeResponse(), kmsg.NewStreamsGroupDescribeResponseGroup()
	described.ErrorCode, described.ErrorMessage = fail(err)
	for _, described.Group = range request.Groups {
		response.Groups = append(response.Groups, described)
	}
	return response
}
