package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// deleteGroups serves DeleteGroups v0–v3: it deletes empty groups and their offsets. v3 adds an error message field,
// which Kafka uses only for failures of its plugins.
func (h *Handlers) deleteGroups(req *wire.Request, request *kmsg.DeleteGroupsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	if len(request.Groups) == 0 {
		return now(req, kmsg.NewPtrDeleteGroupsResponse())
	}
	promised := make([]*promise, len(request.Groups))
	for i, name := range request.Groups {
		name = h.groupNamed(name)
		if c.need(access.Delete, acl.Group(name)) != nil {
			denied := []kmsg.DeleteGroupsResponseGroup{{ErrorCode: int16(kafka.GroupAuthorizationFailed)}}
			promised[i] = kept(&kmsg.DeleteGroupsResponse{Groups: denied})
			continue
		}
		promised[i] = h.options.Groups.Delete(name)
	}
	reply := awaitAll(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrDeleteGroupsResponse()
		for i, body := range bodies {
			deleted := body.(*kmsg.DeleteGroupsResponse).Groups[0]
			deleted.Group = request.Groups[i]
			resp.Groups = append(resp.Groups, deleted)
		}
		return resp
	})
	return afterwards(reply, func() {
		for i, name := range request.Groups {
			deleted, err := responseSoFar[*kmsg.DeleteGroupsResponse](promised[i])
			if err == nil {
				err = kafka.Errno(deleted.Groups[0].ErrorCode)
			}
			h.auditChange(who, err, "group deleted", "group", name)
		}
	})
}
