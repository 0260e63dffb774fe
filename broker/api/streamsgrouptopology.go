package api

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// updateTopologyDescription rejects StreamsGroupTopologyDescriptionUpdate v0 (KIP-1331), like Kafka without a plugin.
// Clients send it only when a heartbeat response requests it, which never happens.
func (h *Handlers) updateTopologyDescription(
	req *wire.Request, request *kmsg.StreamsGroupTopologyDescriptionUpdateRequest,
) wire.Reply {
	return rejected(req, request, cmp.Or(h.caller(req).need(access.Read, acl.Group(request.Group)),
		fmt.Errorf("firn does not store topology descriptions: %w", kafka.UnsupportedVersion)))
}
