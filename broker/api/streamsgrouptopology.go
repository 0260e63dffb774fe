package api

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
)

// updateTopologyDescription rejects StreamsGroupTopologyDescriptionUpdate v0 (KIP-1331), like Kafka without a plugin.
// Clients send it only when a heartbeat response requests it, which never happens.
func (h *Handlers) updateTopologyDescription(_ context.Context, req *wire.Request) wire.Reply {
	request, err := decode(req, kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest())
	if err != nil {
		return malformed(err)
	}
	return rejected(req, request, cmp.Or(h.caller(req).need(access.Read, acl.Group(request.Group)),
		fmt.Errorf("firn does not store topology descriptions: %w", kafka.UnsupportedVersion)))
}
