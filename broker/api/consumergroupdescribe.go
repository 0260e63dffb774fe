package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// consumerGroupDescribe serves ConsumerGroupDescribe v0–v1 (KIP-848): consumer groups with their members' current and
// target assignments. v1 adds the member type. It does not describe classic groups.
func (h *Handlers) consumerGroupDescribe(req *wire.Request, request *kmsg.ConsumerGroupDescribeRequest) wire.Reply {
	c := h.caller(req)
	if len(request.Groups) == 0 {
		return now(req, kmsg.NewPtrConsumerGroupDescribeResponse())
	}
	names, promised := h.describeEach(c, request.Groups,
		h.options.Groups.ConsumerDescribe,
		func(err error) kmsg.Response {
			rejected := []kmsg.ConsumerGroupDescribeResponseGroup{{ErrorCode: int16(kafka.CodeOf(err))}}
			return &kmsg.ConsumerGroupDescribeResponse{Groups: rejected}
		})
	return awaitDescribed(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrConsumerGroupDescribeResponse()
		for i, body := range bodies {
			described := body.(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
			if err := needAssignedTopics(c, described.Members); err != nil {
				described = kmsg.NewConsumerGroupDescribeResponseGroup()
				described.ErrorCode, described.ErrorMessage = fail(err)
			}
			described.Group = names[i] // echo the requested id, which the client matches on
			for j := range described.Members {
				validMember(c, &described.Members[j])
			}
			described.AuthorizedOperations = authorizedOperationsUnknown
			if request.IncludeAuthorizedOperations && described.ErrorCode == 0 {
				described.AuthorizedOperations = c.operations(allGroupOperations, acl.Group(described.Group))
			}
			resp.Groups = append(resp.Groups, described)
		}
		return resp
	})
}

// needAssignedTopics checks Describe on all topics in the members' current and target assignments.
func needAssignedTopics(c caller, members []kmsg.ConsumerGroupDescribeResponseGroupMember) error {
	for i := range members {
		for _, assignment := range [...]*kmsg.Assignment{&members[i].Assignment, &members[i].TargetAssignment} {
			for _, topic := range assignment.TopicPartitions {
				if err := c.need(access.Describe, acl.Topic(topic.Topic)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// validMember prepares a member for a response: it makes the client-supplied strings valid UTF-8, and removes the
// subscribed topics that the caller may not describe.
func validMember(c caller, member *kmsg.ConsumerGroupDescribeResponseGroupMember) {
	validText(&member.MemberID, &member.ClientID)
	member.InstanceID, member.RackID = validOptional(member.InstanceID), validOptional(member.RackID)
	member.SubscribedTopics = c.visibleTopics(member.SubscribedTopics)
	for i := range member.SubscribedTopics {
		validText(&member.SubscribedTopics[i])
	}
}
