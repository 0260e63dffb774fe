package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// allGroupOperations are all ACL operations that apply to a group, as a bit field.
const allGroupOperations int32 = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11

// describeGroups serves DescribeGroups v0–v6: groups of the classic protocol with their members. From v6 on a group
// that does not exist is an error; earlier versions report it as Dead (KIP-1043).
func (h *Handlers) describeGroups(req *wire.Request, request *kmsg.DescribeGroupsRequest) wire.Reply {
	c := h.caller(req)
	if len(request.Groups) == 0 {
		return now(req, kmsg.NewPtrDescribeGroupsResponse())
	}
	names, promised := h.describeEach(c, request.Groups,
		func(name string) *promise { return h.options.Groups.Describe(name, request.Version) },
		func(err error) kmsg.Response {
			rejected := []kmsg.DescribeGroupsResponseGroup{{ErrorCode: int16(kafka.CodeOf(err))}}
			return &kmsg.DescribeGroupsResponse{Groups: rejected}
		})
	return awaitDescribed(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrDescribeGroupsResponse()
		for i, body := range bodies {
			described := body.(*kmsg.DescribeGroupsResponse).Groups[0]
			described.Group = names[i] // echo the requested id, which the client matches on
			validText(&described.ProtocolType, &described.Protocol)
			for j := range described.Members {
				member := &described.Members[j]
				validText(&member.MemberID, &member.ClientID)
				member.InstanceID = validOptional(member.InstanceID)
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
