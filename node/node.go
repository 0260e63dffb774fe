package node

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	adminmetrics "github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/channel"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Dependencies are a node's interfaces to its environment. Tests replace them. The zero value uses the real ones.
type Dependencies struct {
	Logger *slog.Logger
	// LogLevel controls the log level of Logger, and lets admin clients change it (Kafka's broker-loggers). It may be nil.
	LogLevel *slog.LevelVar
	// Registry receives the node's metrics. Nodes must not share one.
	Registry *prometheus.Registry
	// FS is the file system for the logs and for a file:// bucket. PebbleFS is the file system for the metadata databases.
	// The type of FS is internal to this module: other modules leave it nil.
	FS       vfs.FS
	PebbleFS pebblevfs.FS
	// Network is used to listen and to dial. Its type is internal to this module: other modules leave it nil.
	Network network.Network
	// Now is the wall clock, which may jump. It determines the age of stored data. Timers use package time.
	Now func() time.Time
	// Features are the feature levels that the node supports. Tests set them to simulate an older release.
	Features []command.FeatureRange
	// Boot identifies the current boot of the operating system: unsynced writes survive while it is unchanged. If it is
	// zero and FS is nil, the real boot id is used. Its type is internal to this module: other modules leave it zero.
	Boot kafka.UUID
	// Bucket, if not nil, is used instead of the object store in Config.ObjectStore.
	Bucket objectstore.Bucket
	// WaitForStore makes a single node without data wait for an unreachable object store until Start's context ends.
	// Otherwise Start fails after 30 seconds.
	WaitForStore bool
	// Sources, if not nil, returns the bucket to use for an attached cluster's URL, instead of opening that object store.
	Sources func(url string) objectstore.Bucket
	// Console replaces the embedded console files. It may be nil.
	Console fs.FS
	// Reload triggers an immediate reload of the TLS key and trust stores, which are also reloaded every 10 seconds. It
	// may be nil.
	Reload <-chan os.Signal
	// Exporter starts the process that exports topics that set firn.export.table. Only the firn command provides one.
	// Other modules leave it nil, and their nodes reject that setting.
	Exporter tables.Launcher
	// Thresholds lets tests override internal limits. Its type is internal to this module: other modules leave it zero.
	Thresholds thresholds.Overrides
}

func (d Dependencies) withDefaults() Dependencies {
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	if d.Registry == nil {
		d.Registry = prometheus.NewRegistry()
	}
	if d.FS == nil {
		d.FS = vfs.OS()
		if d.Boot.IsZero() {
			d.Boot = vfs.BootID()
		}
	}
	if d.PebbleFS == nil {
		d.PebbleFS = pebblevfs.Default
	}
	if d.Network == nil {
		d.Network = network.TCP()
	}
	if d.Now == nil {
		d.Now = time.Now
	}
	if d.Features == nil {
		d.Features = registration.Features()
	}
	return d
}

// BaseOptions returns the options for base.Open, the first stage of a node's startup.
func BaseOptions(cfg config.Config, deps Dependencies) base.Options {
	deps = deps.withDefaults()
	return base.Options{
		Config: cfg, Logger: deps.Logger, Registerer: deps.Registry, FS: deps.FS, PebbleFS: deps.PebbleFS,
		Network: deps.Network, Now: deps.Now, Features: deps.Features, Boot: deps.Boot, Snapshots: deps.Thresholds.Snapshots,
		TrustWindow: deps.Thresholds.TrustWindow,
	}
}

// Node is a running broker, controller, or both. It is built in four stages, each of which depends on the earlier ones:
// base, history, partitions and front. Package firn exposes its exported methods, so methods for internal use belong on
// a stage.
type Node struct {
	parts      *lifecycle.Parts
	base       *base.Base
	history    *history
	partitions *partitions
	front      *front

	ready    atomic.Bool
	stopping atomic.Bool
}

// Start creates and runs a node, and returns when it is serving. ctx limits only the startup. On failure, Start stops
// all components that it has started.
func Start(ctx context.Context, cfg config.Config, deps Dependencies) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	deps = deps.withDefaults()
	return start(ctx, BaseOptions(cfg, deps), deps)
}

func start(ctx context.Context, options base.Options, deps Dependencies) (*Node, error) {
	n := &Node{parts: lifecycle.New(deps.Logger)}
	if err := n.open(ctx, options, deps); err != nil {
		return nil, base.WithAdvice(&options.Config, errors.Join(err, n.Stop(context.WithoutCancel(ctx))))
	}
	return n, nil
}

// open creates the node's stages and starts serving. The components of the stages after the base are generally started
// only once all stages exist, so that no event or metadata change reaches a partly built stage.
func (n *Node) open(ctx context.Context, options base.Options, deps Dependencies) (err error) {
	begun := time.Now()
	n.parts.OnStop(func() {
		n.stopping.Store(true)
		n.ready.Store(false)
	})
	if options.Channels, err = n.openChannels(options, deps); err != nil {
		return err
	}
	options.Waiting = func(meta *metastore.Store) func() { return serveWhileWaiting(ctx, options, deps, meta) }
	options.MayFound = mayFound(options.Config, deps)
	var membership *membership
	opened := make(chan struct{})
	options.Opening = func(b *base.Base) {
		membership = newMembership(b)
		membership.control(n.parts)
		yieldWhileOpening(n.parts, b, opened)
	}
	if n.base, err = base.Open(ctx, n.parts, options); err != nil {
		return err
	}
	if n.history, err = openHistory(ctx, n.parts, n.base, membership, deps); err != nil {
		return err
	}
	catchUpWithBackup(ctx, n.base, n.history)
	n.partitions = newPartitions(n.parts, n.base, n.history, membership, deps)
	n.partitions.schemas = newSchemas(n.base, n.history, n.partitions)
	n.history.schemas = topicSchemas(n.base, n.partitions, deps.Network)
	n.partitions.shares = n.newShares(n.base, n.partitions)
	n.partitions.checkSelf(n.base, func() { n.front.server.Disconnect() })
	n.partitions.reports = newReports(n.base, n.history, n.partitions)
	n.front = newFront(n.base, n.history, n.partitions, deps, n)
	n.run()
	close(opened)
	// Start timing the disks before the broker registers, because a hung disk would block the registration.
	if n.base.Disks != nil {
		n.parts.Run("disk timer", n.partitions.monitor.TimeDisks)
	}
	if err := n.history.proof.Verify(ctx); err != nil {
		return err
	}
	n.history.defaults.start(ctx, n.parts)
	if err := n.front.open(ctx, n.parts); err != nil {
		return err
	}
	n.history.serving.Store(!options.Restoring)
	n.base.RunBallast(n.parts)
	if n.base.Disks != nil {
		n.parts.Run("self-check", n.partitions.monitor.Run)
	}
	n.ready.Store(true)
	took := time.Since(begun).Round(time.Millisecond)
	if !isBroker(&n.base.Config) {
		n.base.Logger.Info("controller is ready", "node", n.base.Config.NodeID, "http", n.front.httpAddress, "took", took)
		return nil
	}
	n.base.Logger.Info("broker is ready", "node", n.base.Config.NodeID, "kafka", strings.Join(n.front.addresses, ","),
		"http", n.front.httpAddress, "took", took, "console", n.ConsoleURL())
	return nil
}

// openChannels loads the TLS keys and certificates. It runs before anything is written to disk. It returns nil for the
// temporary node of a restore, which uses a private network.
func (n *Node) openChannels(options base.Options, deps Dependencies) (*channel.Channels, error) {
	if options.Restoring {
		return nil, nil
	}
	// With invalid quorum settings, the node either runs standalone or fails to start later.
	if options.Config.CheckQuorum() != nil {
		options.Config = options.Config.Apart()
	}
	channels, err := channel.Open(options.Logger, options.Registerer, options.Config)
	if err == nil && options.Config.UsesTLS() {
		n.parts.Run("certificates", func(ctx context.Context) error { return channels.Run(ctx, deps.Reload) })
	}
	return channels, err
}

// isBroker reports whether a node serves clients and stores records. A dedicated controller runs the same components
// without partitions, and does not register as a broker.
func isBroker(cfg *config.Config) bool { return len(cfg.Listeners) > 0 }

// Addr returns the HOST:PORT of the first client listener, or "" on a dedicated controller.
func (n *Node) Addr() string {
	if len(n.front.addresses) == 0 {
		return ""
	}
	return n.front.addresses[0]
}

// Addrs returns the HOST:PORT of each Kafka listener, in the order of the configuration.
func (n *Node) Addrs() []string { return slices.Clone(n.front.addresses) }

// HTTPAddr returns the HOST:PORT of the HTTP listener, which serves metrics, health checks and the JSON API.
func (n *Node) HTTPAddr() string { return n.front.httpAddress }

// Failed returns a channel that is closed when a component has failed and the node must stop. Stop then returns the
// cause.
func (n *Node) Failed() <-chan struct{} { return n.parts.Failed() }

// Ready returns nil if the node can serve requests, and otherwise an error that explains why not.
func (n *Node) Ready() error {
	if err := n.parts.Err(); err != nil {
		return err
	}
	if !n.ready.Load() {
		return errors.New("the node is starting or shutting down")
	}
	if !isBroker(&n.base.Config) && n.base.Meta.Latest().Controller == kafka.NoBroker {
		return errors.New("the metadata quorum has no leader")
	}
	if _, alive := n.base.Meta.Latest().Alive(n.base.Config.NodeID); isBroker(&n.base.Config) && !alive {
		return errors.New("the controller has fenced this broker")
	}
	return errors.Join(n.partitions.monitor.Ready(), n.base.Trouble())
}

// brokerState returns the node's state for the metrics.
func (n *Node) brokerState() adminmetrics.BrokerState {
	switch {
	case n.stopping.Load():
		return adminmetrics.Stopping
	case n.ready.Load():
		return adminmetrics.Running
	}
	return adminmetrics.Starting
}

// Stop shuts the node down cleanly: it stops accepting requests, finishes those in flight, flushes the logs,
// checkpoints the state and releases the locks. It returns any failure of a component or of the shutdown. If ctx ends
// first, Stop gives up, and exiting the process is then like a crash. Later calls return the same result.
func (n *Node) Stop(ctx context.Context) error { return n.parts.Stop(ctx) }
