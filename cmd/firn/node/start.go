package node

import (
	"context"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/export/worker"
)

// startNode starts a node. If the command has the process to itself, unlike in a test, the node runs table exports in a
// child process.
func startNode(ctx context.Context, cfg firn.Config, deps firn.Dependencies) (*firn.Node, error) {
	if cli.HasOwnProcess(ctx) {
		deps.Exporter = worker.Launch
	}
	return firn.Start(ctx, cfg, deps)
}
