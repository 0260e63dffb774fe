package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
)

// deleteGroups serves DeleteGroups v0–v2: groups without members go, with their offsets.
func (h *Handlers) deleteGroups(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decode(req, kmsg.NewPtrDeleteGroupsRequest())
	if err != nil {
		return malformed(err)
	}
	c := h.caller(req)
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
	return awaitAll(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		resp := kmsg.NewPtrDeleteGroupsResponse()
		for i, body := range bodies {
			deleted := body.(*kmsg.DeleteGroupsResponse).Groups[0]
			deleted.Group = request.Groups[i]
			resp.Groups = append(resp.Groups, deleted)
		}
		return resp
	})
}
