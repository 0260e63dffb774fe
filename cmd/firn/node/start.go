package node

import (
	"context"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/export/worker"
)

// startNode starts a node. The node runs table exports in a child process, unless the command shares its process, as in
// a test.
func startNode(ctx context.Context, cfg firn.Config, deps firn.Dependencies) (*firn.Node, error) {
	if cli.HasOwnProcess(ctx) {
		deps.Exporter = worker.Launch
	}
	return firn.Start(ctx, cfg, deps)
}
