package node

import (
	"slices"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/messages"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
)

// messageRoutes are the calls of the JSON API that read and write records.
func messageRoutes(b *base.Base, via network.Network) []call.Route {
	var decoder *schema.Registry
	if named := b.Config.Messages.Registry; len(named.URLs) > 0 {
		access := schema.Access{LoginAdvice: "check firn.console.schema.registry.user.info"}
		decoder = schema.New(schema.NewClient(via, named, access))
	}
	return messages.Routes(messages.Options{
		Image: b.Meta.Image, Heavy: b.Heavy, Registry: decoder,
		BytesPerSecond: b.Config.Messages.BytesPerSecond, Withheld: httpSkipsLogins(b),
	})
}

// httpSkipsLogins tells whether other machines reach the HTTP listener without a login, while another listener has one.
func httpSkipsLogins(b *base.Base) bool {
	access := httpAccess(b)
	hasLogin := func(l config.Listener) bool {
		keys := b.Channels.Store(l.Name)
		return l.SASL || keys != nil && keys.RequiresClientCertificate()
	}
	return access.ReadOnly && !access.NeedsLogin() && slices.ContainsFunc(b.Config.Listeners, hasLogin)
}
