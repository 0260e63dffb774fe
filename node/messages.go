package node

import (
	"github.com/firnlog/firn/broker/admin/call"
	"github.com/firnlog/firn/broker/admin/messages"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/node/base"
)

// messageRoutes are the calls of the JSON API that read and write records.
func messageRoutes(b *base.Base, via network.Network) []call.Route {
	return messages.Routes(messages.Options{
		Image: b.Meta.Image, Heavy: b.Heavy, Registry: schema.New(via, b.Config.Messages.Registry),
		BytesPerSecond: b.Config.Messages.BytesPerSecond,
	})
}
