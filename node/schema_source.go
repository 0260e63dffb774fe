package node

import (
	"net"
	"strconv"

	"github.com/firnlog/firn/admin/call"
	adminregistry "github.com/firnlog/firn/admin/registry"
	"github.com/firnlog/firn/cluster/schemas"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/node/base"
)

func schemaStores(b *base.Base, own *schemas.Service) *adminregistry.Stores {
	return &adminregistry.Stores{Image: b.Meta.Image, Of: func(id kafka.UUID) adminregistry.Store { return own.Of(id) }}
}

// namedRegistry returns a client for the external schema registry at firn.console.schema.registry.url, or nil if none
// is configured.
func namedRegistry(b *base.Base, via network.Network) *schema.Client {
	if named := b.Config.Messages.Registry; len(named.URLs) > 0 {
		return schema.NewClient(via, named, schema.Access{LoginAdvice: "check firn.console.schema.registry.user.info"})
	}
	return nil
}

// tableSchemas returns a function that selects the schema source for an exported table: the external registry or the
// built-in one. Lookups in the built-in registry bypass ACLs.
func tableSchemas(b *base.Base, p *partitions, via network.Network) func(tables.Table) schema.Source {
	named, stores := namedRegistry(b, via), schemaStores(b, p.schemas)
	return func(table tables.Table) schema.Source {
		switch {
		case named != nil && !table.SourceSchemas:
			return named.ForTopic(table.Topic).InContext(table.SchemaContext)
		case table.Source.IsZero():
			return stores.Source(b.Meta.Image().DefaultSchemas(), table.Topic, table.SchemaContext)
		}
		return stores.Source(table.Source, table.Topic, table.SchemaContext)
	}
}

// topicSchemas returns a function that selects the schema source for a topic's records, as the console does. Lookups in
// the built-in registry bypass ACLs.
func topicSchemas(b *base.Base, p *partitions, via network.Network) func(topic string) schema.Source {
	named, stores := namedRegistry(b, via), schemaStores(b, p.schemas)
	return func(topic string) schema.Source {
		img := b.Meta.Image()
		if named != nil && !img.HasSourceSchemas(topic) {
			return named.ForTopic(topic)
		}
		return stores.Source(img.SchemasOf(topic), topic, "")
	}
}

// ownDecoders returns the messages.Options.OwnRegistry callback, which provides decoders backed by the built-in schema
// registry. Each request gets a new decoder, because the schema that an id refers to depends on the topic, and can
// change with a deletion, an import or a new copy of _schemas.
func ownDecoders(stores *adminregistry.Stores) func(*call.Caller, string) (*schema.Registry, func(string) bool) {
	return func(c *call.Caller, topic string) (*schema.Registry, func(string) bool) {
		img := stores.Image()
		id := img.SchemasOf(topic)
		if _, found := img.SchemasTopic(id); !found {
			return nil, nil
		}
		return schema.New(stores.Source(id, topic, "")), stores.Sees(id, c)
	}
}

// advertisedRegistry returns the address of the schema registry's listener, or false if the node has none. The listener
// opens before any client is served, so its port is already known.
func (f *front) advertisedRegistry() (httpaddr.Listener, bool) {
	cfg := &f.base.Config
	host, _, _ := net.SplitHostPort(cfg.RegistryListener)
	_, open, _ := net.SplitHostPort(f.registry.address)
	port, _ := strconv.Atoi(open)
	return httpaddr.Listener{Host: host, Port: port, TLS: f.registry.tls, Advertised: cfg.RegistryAdvertised}, port != 0
}
