package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// shareGroupDescribe serves ShareGroupDescribe v1: share groups with their members and assignments.
func (h *Handlers) shareGroupDescribe(req *wire.Request, request *kmsg.ShareGroupDescribeRequest) wire.Reply {
	if len(request.GroupIDs) == 0 {
		return now(req, kmsg.NewPtrShareGroupDescribeResponse())
	}
	c := h.caller(req)
	names, promised := h.describeEach(c, request.GroupIDs, h.options.Groups.ShareDescribe,
		func(err error) kmsg.Response { return shareDescribeRejected(err, "") })
	return awaitDescribed(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		response := kmsg.NewPtrShareGroupDescribeResponse()
		for i, body := range bodies {
			described := body.(*kmsg.ShareGroupDescribeResponse).Groups[0]
			if err := showShareMembers(c, described.Members); err != nil {
				described = shareDescribeRejected(err, described.GroupID).Groups[0]
			}
			described.AuthorizedOperations = authorizedOperationsUnknown
			if request.IncludeAuthorizedOperations && described.ErrorCode == 0 {
				described.AuthorizedOperations = c.operations(allGroupOperations, acl.Group(described.GroupID))
			}
			described.GroupID = names[i] // echo the requested id, which the client matches on
			response.Groups = append(response.Groups, described)
		}
		return response
	})
}

// showShareMembers prepares a share group's members for a response. It returns an error unless the caller may describe
// all assigned topics. It also removes subscribed topics that the caller may not describe, and makes names valid UTF-8.
func showShareMembers(c caller, members []kmsg.ShareGroupDescribeResponseGroupMember) error {
	for i := range members {
		member := &members[i]
		for _, topic := range member.Assignment.TopicPartitions {
			if err := c.need(access.Describe, acl.Topic(topic.Topic)); err != nil {
				return err
			}
		}
		validText(&member.MemberID, &member.ClientID)
		member.RackID = validOptional(member.RackID)
		member.SubscribedTopicNames = c.visibleTopics(member.SubscribedTopicNames)
		for j := range member.SubscribedTopicNames {
			validText(&member.SubscribedTopicNames[j])
		}
	}
	return nil
}

func shareDescribeRejected(err error, groups ...string) *kmsg.ShareGroupDescribeResponse {
	response, described := kmsg.NewPtrShareGroupDescribeResponse(), kmsg.NewShareGroupDescribeResponseGroup()
	described.ErrorCode, described.ErrorMessage = fail(err)
	for _, described.GroupID = range groups {
		response.Groups = append(response.Groups, described)
	}
	return response
}
