package node

import (
	"slices"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/messages"
	adminregistry "github.com/firnlog/firn/admin/registry"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
)

// messageRoutes returns the routes of the JSON API that read and write records, and show their schemas.
func messageRoutes(b *base.Base, h *history, p *partitions, via network.Network) []call.Route {
	options := messages.Options{
		Image: b.Meta.Image, Heavy: b.Heavy, BytesPerSecond: b.Config.Messages.BytesPerSecond, Withheld: httpSkipsLogins(b),
		Manifests: h.tier.Manifests(),
	}
	if source := namedRegistry(b, via); source != nil {
		options.Registry = schema.New(source)
	}
	schemas := &adminregistry.Console{Stores: schemaStores(b, p.schemas), Withheld: options.Withheld}
	options.OwnRegistry = ownDecoders(schemas.Stores)
	return append(messages.Routes(options), schemas.Routes()...)
}

// httpSkipsLogins reports whether the HTTP listener would bypass authentication: it gives other machines read-only
// access without a login, while a Kafka listener requires SASL or a client certificate.
func httpSkipsLogins(b *base.Base) bool {
	access := httpAccess(b)
	hasLogin := func(l config.Listener) bool {
		keys := b.Channels.Store(l.Name)
		return l.SASL || keys != nil && keys.RequiresClientCertificate()
	}
	return access.ReadOnly && !access.NeedsLogin() && slices.ContainsFunc(b.Config.Listeners, hasLogin)
}
