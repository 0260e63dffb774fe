package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/console"
	adminmetrics "github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/broker/server"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/coordination"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
)

// front is the last of a node's four startup stages: the Kafka and HTTP listeners, their handlers, and the broker
// registration that advertises them.
type front struct {
	base       *base.Base
	membership *membership
	network    network.Network
	handlers   *api.Handlers
	links      *link.Service
	linkCheck  *check.Checker
	server     *server.Server
	admin      *admin.Server
	metrics    *adminmetrics.NodeCollector
	survey     *survey.Broker
	registry   registryListener
	tables     *tables.Manager
	configured *attach.Configured

	addresses   []string // the bound addresses of the Kafka listeners, once they are open
	httpAddress string
}

// condition reports the overall state of a node.
type condition interface {
	Ready() error
	brokerState() adminmetrics.BrokerState
}

// newFront creates the Kafka and HTTP servers. They accept no connections until open is called.
func newFront(b *base.Base, h *history, p *partitions, deps Dependencies, node condition) *front {
	f := &front{base: b, membership: p.membership, network: deps.Network, registry: registryListener{schemas: p.schemas}}
	f.configured = h.configured
	options := apiOptions(b, p)
	options.HTTP, options.Routes, options.LogLevel = f.httpListener, p.monitor.Routes, deps.LogLevel
	options.RegistryListener, options.ReloadTLS = f.advertisedRegistry, b.Channels.Reload
	options.ExportsTables, options.WritesTable = deps.Exporter != nil, p.writesTable
	options.FindProbe = owner.ProbeFinder(h.bucket, b.Meta.Image().ClusterID)
	handlers := api.New(options)
	f.handlers, f.links = handlers, newLinks(b, p, handlers, deps)
	f.linkCheck = newLinkChecker(b, p, f.links, deps)
	f.tables = newTables(b, h, p, handlers, deps)
	b.Meta.Serve(rpc.Forward, func(ctx context.Context, _ kafka.BrokerID, request []byte) ([]byte, error) {
		if err := (forwarder{b.Meta}).ConfirmController(ctx); err != nil {
			return nil, err
		}
		return handlers.Carry(ctx, request)
	})
	f.server = server.New(b.Logger, b.Registerer, deps.Network, b.Live().Server, handlers.Dispatch)
	f.server.RequireLogins(b.Logins)
	f.server.LimitAddresses(p.quotas.Connect)
	state := node.brokerState
	if !isBroker(&b.Config) {
		state = nil
	}
	f.metrics = adminmetrics.NewNodeCollector(b.Config.NodeID, b.Meta.Image, state)
	deps.Registry.MustRegister(f.metrics,
		adminmetrics.NewTopicCollector(b.Config.NodeID, b.Meta.Image, p.replicas, b.Config.Metrics.MaxPartitions),
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	deps.Registry.MustRegister(lagCollectors(b, p))
	f.survey = newSurvey(b, h, p, deps)
	var inSync func() error
	if isBroker(&b.Config) {
		inSync = p.catchUp.Err
	}
	f.admin = admin.New(admin.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, Gatherer: deps.Registry, Metadata: b.Meta,
		Ready: node.Ready, Profiles: b.Config.PProf, Hosts: httpHosts(b.Config), Sites: b.Config.HTTPHosts,
		Access: httpAccess(b), Console: console.New(deps.Console), InSync: inSync,
		Routes: slices.Concat(apiRoutes(b, h, p, deps), erasureRoutes(b, p, f.tables), messageRoutes(b, h, p, deps.Network),
			linkRoutes(b, p, f.linkCheck)),
		Kafka: api.NewOnBehalf(handlers, p.questions),
	})
	return f
}

// open opens the listeners, registers the broker and serves.
func (f *front) open(ctx context.Context, parts *lifecycle.Parts) error {
	cfg := &f.base.Config
	addresses := make([]net.Addr, len(cfg.Listeners))
	for i, listener := range cfg.Listeners {
		address, err := f.server.Listen(ctx, listener.Name, listener.Address)
		if err != nil {
			return errors.Join(err, f.server.Close())
		}
		if listener.TLS {
			f.server.UseTLS(listener.Name, f.base.Channels.TLS(listener.Name))
		}
		addresses[i] = address
		f.addresses = append(f.addresses, address.String())
	}
	f.server.Exempt(cfg.ExemptListener())
	httpListener, err := f.network.Listen(ctx, cfg.HTTPListener)
	if err != nil {
		return errors.Join(fmt.Errorf("firn.http.listener: %w", err), f.server.Close())
	}
	httpListener = server.RetryingListener(httpListener, "HTTP", f.base.Logger)
	f.httpAddress = httpListener.Addr().String()
	if err := f.registry.listen(ctx, f.base, f.network); err != nil {
		return errors.Join(err, f.server.Close(), httpListener.Close())
	}
	if err := f.membership.join(ctx, parts, addresses); err != nil {
		return errors.Join(err, f.server.Close(), httpListener.Close(), f.registry.close())
	}
	f.base.PublishSettings(ctx, parts)
	if err := f.attachAtStart(ctx, parts); err != nil {
		return errors.Join(err, f.server.Close(), httpListener.Close(), f.registry.close())
	}
	parts.Run("traffic", f.survey.Run)
	parts.Run("HTTP", func(ctx context.Context) error { return f.admin.Run(ctx, httpListener) })
	parts.Run("server", f.server.Run)
	f.registry.run(parts, f.base)
	if !f.base.Restoring {
		parts.Run("tables", f.tables.Run)
		parts.Run("links", f.links.Run)
	}
	return nil
}

// httpListener returns the address and TLS use of the HTTP listener. The port is known by the time a Kafka request is
// served, because open binds the listener first.
func (f *front) httpListener() httpaddr.Listener {
	cfg := &f.base.Config
	host, _, _ := net.SplitHostPort(cfg.HTTPListener)
	_, open, _ := net.SplitHostPort(f.httpAddress)
	port, _ := strconv.Atoi(open)
	return httpaddr.Listener{
		Host: host, Port: port, TLS: f.base.Channels.Store(cfg.HTTPKeys()) != nil, Advertised: cfg.HTTPAdvertised,
	}
}

// httpHosts returns the host names that the HTTP listener accepts.
func httpHosts(cfg config.Config) []string {
	hosts := append([]string{cfg.HTTPListener}, cfg.HTTPHosts...)
	for _, listener := range cfg.Listeners {
		if listener.Advertised != nil && listener.Advertised.Host != "" {
			hosts = append(hosts, listener.Advertised.Host)
		}
	}
	if _, host, _, err := httpaddr.Parse(cfg.HTTPAdvertised); err == nil {
		hosts = append(hosts, host)
	}
	if machine, err := os.Hostname(); err == nil {
		hosts = append(hosts, machine)
	}
	return hosts
}

// forwarder passes requests on to the controller.
type forwarder struct{ meta *metastore.Store }

// Forward implements api.Forwarder.
func (f forwarder) Forward(ctx context.Context, request []byte) ([]byte, error) {
	return f.meta.Ask(ctx, rpc.Forward, request)
}

// ConfirmController implements api.Forwarder.
func (f forwarder) ConfirmController(ctx context.Context) error {
	if err := f.meta.ConfirmLeader(); err != nil {
		return err
	}
	if err := f.meta.AwaitWatchers(ctx); err != nil {
		return fmt.Errorf("%w: its broker has not caught up with the metadata: %w", metastore.ErrNotLeader, err)
	}
	return nil
}

func apiOptions(b *base.Base, p *partitions) api.Options {
	return api.Options{
		Forwarder: forwarder{b.Meta}, Audit: b.Audit, Authorizer: b.Authorizer, Questions: p.questions,
		Logger: b.Logger, Metadata: b.Meta, Replicas: p.replicas, MetadataAge: b.MetadataAge,
		Placement:   placement{room: b.Logs.RoomForLogs, quorum: b.Meta, logger: b.Logger},
		BackedUp:    p.elections,
		ProducerIDs: p.producerIDs, Groups: p.coordinators.Groups, Transactions: p.coordinators.Transactions,
		Joiner: p.coordinators.Joiner(), Shares: p.shares, Memory: b.Memory,
		BrokerID: b.Config.NodeID, Layers: b.Layers,
		LogDirectories: func() []api.LogDirectory { return logDirectories(b) },
		Quorum:         b.Meta, Features: b.Features, Quotas: p.quotas, LeaderLogs: p.reports.leaders.Logs,
		InternalTopics:           coordination.InternalTopics(b.Config.OffsetsTopic, b.Config.TransactionTopic),
		DefaultPartitions:        b.Config.Topics.DefaultPartitions,
		DefaultReplicationFactor: b.Config.Topics.DefaultReplicationFactor,
		DeleteTopicEnable:        b.Config.Topics.DeleteEnable,
		AutoCreateTopics:         b.Config.Topics.AutoCreate,
		RemoteStorageDefault:     b.Config.Topics.RemoteStorage,
		FetchMaxBytes:            b.Config.Fetch.MaxBytes,
		FetchSessionSlots:        b.Config.Fetch.SessionSlots,
		RemoteListOffsetsTimeout: func() time.Duration { return b.Live().Tier.ListOffsetsTimeout },
		VerifyTransactions:       func() bool { return b.Live().VerifyTransactions },
		WithFlow:                 objectstore.WithFlow,
		BehindSource:             newLatestGate(b, p).Behind,
		RetainedFrom: func(ctx context.Context, tp kafka.TopicPartition, sinceMs int64) (int64, error) {
			now := b.Now().UnixMilli()
			return p.upkeep.RetainedFrom(ctx, tp, max(now-sinceMs, 0), -1, now)
		},
	}
}

// logDirectories describes the log directories for DescribeLogDirs.
func logDirectories(b *base.Base) []api.LogDirectory {
	var dirs []api.LogDirectory
	for _, dir := range b.Logs.Directories() {
		described := api.LogDirectory{ID: dir.ID, Path: dir.Path, Err: dir.Err, TotalBytes: -1, UsableBytes: -1}
		described.Cordoned = settings.IsCordoned(b.Live().CordonedLogDirs, dir.Path)
		if absolute, err := filepath.Abs(dir.Path); err == nil {
			described.Path = absolute // Kafka reports absolute paths too
		}
		if space, err := b.FS.Space(dir.Path); err == nil && dir.Err == nil {
			described.TotalBytes, described.UsableBytes = space.TotalBytes, space.FreeBytes
		}
		dirs = append(dirs, described)
	}
	return dirs
}

// placement implements api.Placement on top of controller.Placement. On a single node, it rejects new partitions while
// a disk is nearly full.
type placement struct {
	controller.Placement
	room   func() error
	quorum registration.Quorum
	logger *slog.Logger
}

// offlineLogsTimeout limits the query for offline logs. It allows for one controller election.
const offlineLogsTimeout = 2 * time.Second

// ElectUnclean implements api.Placement. It avoids the replicas that have reported an offline log to the controller.
func (p placement) ElectUnclean(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
	if img.Alone() {
		return p.Placement.ElectUnclean(img, wanted)
	}
	ctx, cancel := context.WithTimeout(context.Background(), offlineLogsTimeout)
	defer cancel()
	offline, err := registration.OfflineLogs(ctx, p.quorum)
	if err != nil {
		p.logger.Warn("failed to find offline logs before an unclean election", "err", err)
	}
	return offline.ElectUnclean(img, wanted)
}

// checkRoom returns an error if a single node has too little disk space for new logs. In a cluster it returns nil,
// because the partitions may be placed on other brokers.
func (p placement) checkRoom(img *image.Image) error {
	if len(img.Voters) > 0 {
		return nil
	}
	return p.room()
}

// Place implements api.Placement.
func (p placement) Place(img *image.Image, first, partitions int32, replicationFactor int16) (
	[]command.NewPartition, error,
) {
	if err := p.checkRoom(img); err != nil {
		return nil, err
	}
	return p.Placement.Place(img, first, partitions, replicationFactor)
}

// Assign implements api.Placement.
func (p placement) Assign(img *image.Image, brokers [][]kafka.BrokerID) ([]command.NewPartition, error) {
	if err := p.checkRoom(img); err != nil {
		return nil, err
	}
	return p.Placement.Assign(img, brokers)
}
