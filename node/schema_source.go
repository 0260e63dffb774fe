package node

import (
	"maps"
	"net"
	"strconv"
	"sync"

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

// namedRegistry returns the registry of firn.console.schema.registry.url, or nil.
func namedRegistry(b *base.Base, via network.Network) schema.Source {
	if named := b.Config.Messages.Registry; len(named.URLs) > 0 {
		return schema.NewClient(via, named, schema.Access{LoginAdvice: "check firn.console.schema.registry.user.info"})
	}
	return nil
}

// tableSchemas returns a function that returns the schemas for a table, with all permissions.
func tableSchemas(b *base.Base, p *partitions, via network.Network) func(tables.Table) schema.Source {
	named, stores := namedRegistry(b, via), schemaStores(b, p.schemas)
	return func(table tables.Table) schema.Source {
		switch {
		case named != nil && !table.SourceSchemas:
			return named
		case table.Source.IsZero():
			return stores.Source(b.Meta.Image().DefaultSchemas())
		}
		return stores.Source(table.Source)
	}
}

// ownDecoders returns the function for messages.Options.OwnRegistry. Decoders are kept by the id of the topic with
// their schemas, because a recreated one may use the same ids for other schemas.
func ownDecoders(stores *adminregistry.Stores) func(*call.Caller, string) (*schema.Registry, func(string) bool) {
	type key struct{ source, topic kafka.UUID }
	var mu sync.Mutex
	decoders := map[key]*schema.Registry{}
	return func(c *call.Caller, name string) (*schema.Registry, func(string) bool) {
		img := stores.Image()
		id := img.SchemasOf(name)
		topic, found := img.SchemasTopic(id)
		if !found {
			return nil, nil
		}
		source, sees := stores.Source(id), stores.Sees(id, c)
		mu.Lock()
		defer mu.Unlock()
		if decoders[key{id, topic.ID}] == nil {
			maps.DeleteFunc(decoders, func(old key, _ *schema.Registry) bool {
				_, exists := img.HeadingByID(old.topic)
				return !exists
			})
			decoders[key{id, topic.ID}] = schema.New(source)
		}
		return decoders[key{id, topic.ID}], sees
	}
}

// advertisedRegistry describes the registry's listener, which is open before a client is served.
func (f *front) advertisedRegistry() (httpaddr.Listener, bool) {
	cfg := &f.base.Config
	host, _, _ := net.SplitHostPort(cfg.RegistryListener)
	_, open, _ := net.SplitHostPort(f.registry.address)
	port, _ := strconv.Atoi(open)
	return httpaddr.Listener{Host: host, Port: port, TLS: f.registry.tls, Advertised: cfg.RegistryAdvertised}, port != 0
}
