package node

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/health"
	adminregistry "github.com/firnlog/firn/admin/registry"
	"github.com/firnlog/firn/broker/server"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/cluster/schemas"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
)

func newSchemas(b *base.Base, h *history, p *partitions) *schemas.Service {
	return schemas.New(schemas.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, Metadata: b.Meta, Brokers: p.questions, Replicas: p.replicas,
		Layers: b.Layers, Now: b.Now, ReplicationFactor: b.Config.OffsetsTopic.ReplicationFactor,
		Checkpointed: h.checkpoints.Await, Memory: b.Memory,
		SourceEnd: func(ctx context.Context, link *image.Link) (int64, error) {
			tp := kafka.TopicPartition{Topic: settings.RegistryTopic}
			end := p.sourceOf(link).Offsets(ctx, []kafka.TopicPartition{tp}, source.Stable)[tp]
			return end.Value.Offset, end.Err
		},
	})
}

// registryListener is the listener of the schema registry.
type registryListener struct {
	schemas  *schemas.Service
	listener net.Listener // nil if the node does not serve the schema registry
	address  string
	tls      bool
}

// RegistryAddr returns the HOST:PORT of the schema registry, or "" if the node is a dedicated controller or has no
// firn.registry.listener.
func (n *Node) RegistryAddr() string { return n.front.registry.address }

func (r *registryListener) listen(ctx context.Context, b *base.Base, via network.Network) error {
	if !servesRegistry(&b.Config) {
		return nil
	}
	listener, err := via.Listen(ctx, b.Config.RegistryListener)
	if err != nil {
		return fmt.Errorf("firn.registry.listener: %w", err)
	}
	r.listener, r.address = server.RetryingListener(listener, "schema registry", b.Logger), listener.Addr().String()
	r.tls = registryAccess(b).TLS != nil
	return nil
}

// close closes a listener that will not be served.
func (r *registryListener) close() error {
	if r.listener == nil {
		return nil
	}
	return r.listener.Close()
}

func (r *registryListener) run(parts *lifecycle.Parts, b *base.Base) {
	if r.listener == nil {
		return
	}
	access := registryAccess(b)
	if access.Logins != nil && !r.tls {
		b.Logger.Warn("schema registry accepts passwords and tokens without TLS: set firn.http.security.listener to a " +
			"listener with TLS")
	}
	_, advertised, _, _ := httpaddr.Parse(b.Config.RegistryAdvertised) // empty if it is not set
	api := admin.New(admin.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, Access: access, Metadata: b.Meta,
		Hosts: append(httpHosts(b.Config), b.Config.RegistryListener, advertised), Sites: b.Config.HTTPHosts,
		Service: adminregistry.New(r.schemas, adminregistry.NewMetrics(b.Registerer, r.schemas.Status)).
			WithAttached(schemaStores(b, r.schemas)).
			WithIdentity(func() string { return b.Meta.Image().ClusterID.String() }, buildinfo.Current().Version),
	})
	parts.Run("schemas", r.schemas.Run)
	parts.Run("schema registry", func(ctx context.Context) error { return api.Run(ctx, r.listener) })
	b.Logger.Info("schema registry is listening", "address", r.address, "tls", r.tls, "authentication", access.Closed)
}

// registryAccess returns the access policy of the schema registry, which requires authentication if any Kafka listener
// does. Clients authenticate as on the listener named by firn.http.security.listener or, if that requires no
// authentication, as on the first listener that does.
func registryAccess(b *base.Base) admin.Access {
	authenticates := func(l config.Listener) bool {
		keys := b.Channels.Store(l.Name)
		return b.Logins.Listener(l.Name) != nil || keys != nil && keys.RequiresClientCertificate()
	}
	listeners := append([]config.Listener{{Name: b.Config.HTTPAccess.Listener}}, b.Config.Listeners...)
	access := admin.Access{
		TLS: b.Channels.Store(listeners[0].Name), Authorizer: b.Authorizer, Audit: b.Audit, Memory: b.Memory,
	}
	i := slices.IndexFunc(listeners, authenticates)
	if i < 0 {
		access.Anonymous = true
		return access
	}
	access.Closed = true
	if keys := b.Channels.Store(listeners[i].Name); keys != nil {
		access.TLS = keys
	}
	if logins := b.Logins.Listener(listeners[i].Name); logins != nil {
		access.Logins = logins
	}
	return access
}

// registryHealth returns the schema registry section of the node's health report, or nil if the node does not serve the
// registry.
func registryHealth(b *base.Base, p *partitions) *health.Registry {
	if !servesRegistry(&b.Config) {
		return nil
	}
	stats, err := p.schemas.Status()
	report := &health.Registry{Skipped: stats.Skipped}
	if err != nil {
		report.Error = err.Error()
	}
	return report
}

// servesRegistry reports whether the node opens a schema registry listener. A dedicated controller does not, because it
// cannot tell whether clients must authenticate.
func servesRegistry(cfg *config.Config) bool { return cfg.RegistryListener != "" && isBroker(cfg) }
