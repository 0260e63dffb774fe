package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

// serveWhileWaiting serves HTTP while the node waits for other nodes, so that a supervisor sees it as alive but not
// ready. Call end before the node opens its regular HTTP listener.
func serveWhileWaiting(ctx context.Context, options base.Options, deps Dependencies, meta *metastore.Store,
) (end func()) {
	cfg := options.Config
	// The only voter waits for nobody, except for the other brokers during an upgrade.
	if img := meta.Image(); cfg.Alone() && (img.Supports(feature.Lowest) || len(img.Brokers) < 2) {
		return func() {}
	}
	listener, err := deps.Network.Listen(ctx, cfg.HTTPListener)
	if err != nil {
		deps.Logger.Warn("failed to open the HTTP listener during startup; the node's status cannot be queried until it is "+
			"ready", "err", err)
		return func() {}
	}
	server := admin.New(admin.Options{
		Logger: deps.Logger, Gatherer: deps.Registry, Hosts: httpHosts(cfg), Sites: cfg.HTTPHosts,
		Access: admin.Access{
			TLS: options.Channels.Store(cfg.HTTPKeys()), Implied: cfg.HTTPAccess.Listener == "",
			ClosedMetrics: cfg.HTTPAccess.MetricsLogin,
		},
		Ready: func() error {
			if reason := meta.Waits(); reason != "" {
				return fmt.Errorf("the node is waiting for the cluster's metadata: %s", reason)
			}
			return errors.New("the node is waiting for the cluster's metadata")
		},
	})
	parts := lifecycle.New(deps.Logger)
	parts.Run("HTTP", func(ctx context.Context) error { return server.Run(ctx, listener) })
	return func() {
		if err := parts.Stop(context.WithoutCancel(ctx)); err != nil {
			deps.Logger.Warn("failed to shut down the startup HTTP server cleanly", "err", err)
		}
	}
}
