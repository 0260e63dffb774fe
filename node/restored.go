package node

import (
	"context"

	"github.com/firnlog/firn/node/config"
)

// StartRestored starts a node on the directories of a restore that is still in progress. The node deletes no records,
// and writes no checkpoint to the bucket until CheckpointRestored is called.
func StartRestored(ctx context.Context, cfg config.Config, deps Dependencies) (*Node, error) {
	deps = deps.withDefaults()
	options := BaseOptions(cfg, deps)
	options.Restoring = true
	return start(ctx, options, deps)
}

// CheckpointRestored starts the checkpoint writer of a node returned by StartRestored, and waits until the node's
// metadata and committed offsets are saved in the bucket. Call it only once.
func CheckpointRestored(ctx context.Context, n *Node) error {
	n.parts.Run("checkpoints", func(ctx context.Context) error {
		n.history.checkpoints.Run(ctx, n.partitions.coordinators.Committed)
		return nil
	})
	return n.history.checkpoints.Flush(ctx)
}
