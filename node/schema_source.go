package node

import (
	"net"
	"strconv"
	"sync"

	adminregistry "github.com/firnlog/firn/admin/registry"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/node/base"
)

// schemaSource returns the registry of firn.console.schema.registry.url, or else the cluster's own with all
// permissions.
func schemaSource(b *base.Base, p *partitions, via network.Network) schema.Source {
	if named := b.Config.Messages.Registry; len(named.URLs) > 0 {
		return schema.NewClient(via, named, schema.Access{LoginAdvice: "check firn.console.schema.registry.user.info"})
	}
	return adminregistry.NewSource(p.schemas)
}

// ownDecoder returns a function that returns the decoder for the cluster's own schemas, or nil if there are none. A
// recreated _schemas topic may use the same ids for other schemas, so it gets a new decoder.
func ownDecoder(b *base.Base, source schema.Source) func() *schema.Registry {
	var (
		mu      sync.Mutex
		topicID kafka.TopicID
		decoder *schema.Registry
	)
	return func() *schema.Registry {
		topic, found := b.Meta.Image().Topic(settings.RegistryTopic)
		if !found {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if topic.ID != topicID {
			topicID, decoder = topic.ID, schema.New(source)
		}
		return decoder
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
