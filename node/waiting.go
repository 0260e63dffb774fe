package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

// answerWaiting answers over HTTP while the node waits for others: whoever looks after the process must neither take it
// for dead nor for ready. The caller ends it before the node opens its own listener there.
func answerWaiting(ctx context.Context, options base.Options, deps Dependencies, meta *metastore.Store) (end func()) {
	cfg := options.Config
	listener, err := deps.Network.Listen(ctx, cfg.HTTPListener)
	if err != nil {
		deps.Logger.Warn("nobody can ask over HTTP what this node waits for", "err", err)
		return func() {}
	}
	server := admin.New(admin.Options{
		Logger: deps.Logger, Gatherer: deps.Registry, Hosts: httpHosts(cfg), Sites: cfg.HTTPHosts,
		Access: admin.Access{
			TLS: options.Channels.Store(cfg.HTTPAccess.Listener), ClosedMetrics: cfg.HTTPAccess.MetricsLogin,
		},
		Ready: func() error {
			if reason := meta.Waits(); reason != "" {
				return fmt.Errorf("the node waits for the metadata of its cluster: %s", reason)
			}
			return errors.New("the node waits for the metadata of its cluster")
		},
	})
	parts := lifecycle.New(deps.Logger)
	parts.Run("HTTP", func(ctx context.Context) error { return server.Run(ctx, listener) })
	return func() {
		if err := parts.Stop(context.WithoutCancel(ctx)); err != nil {
			deps.Logger.Warn("what has answered over HTTP until now did not end in order", "err", err)
		}
	}
}
