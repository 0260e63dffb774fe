package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/security/access"
)

// listGroups serves ListGroups v0–v5, which lists the groups that this broker coordinates. v4 filters by state
// (KIP-518), and v5 by type (KIP-848). The reply is deferred, because reading the coordinators' state may block.
func (h *Handlers) listGroups(req *wire.Request, request *kmsg.ListGroupsRequest) wire.Reply {
	c := h.caller(req)
	return later(req, func(context.Context) kmsg.Response {
		resp := h.options.Groups.List(request)
		if !c.may(access.Describe, acl.Cluster()) {
			resp.Groups = slices.DeleteFunc(resp.Groups, func(listed kmsg.ListGroupsResponseGroup) bool {
				return !c.may(access.Describe, acl.Group(listed.Group))
			})
		}
		for i := range resp.Groups {
			validText(&resp.Groups[i].Group, &resp.Groups[i].ProtocolType)
		}
		return resp
	})
}
