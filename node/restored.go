package node

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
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
	if err := n.awaitGroups(ctx); err != nil {
		return fmt.Errorf("wait for %s to load: %w", kafka.GroupMetadataTopic, err)
	}
	n.parts.Run("checkpoints", func(ctx context.Context) error {
		n.history.checkpoints.Run(ctx, n.partitions.coordinators.Committed)
		return nil
	})
	return n.history.checkpoints.Flush(ctx)
}

// The poll interval and timeout of awaitGroups. The interval is short because new __consumer_offsets partitions load
// within milliseconds. The timeout keeps an offline partition from blocking forever.
const (
	groupsPoll    = 10 * time.Millisecond
	groupsTimeout = 5 * time.Minute
)

// awaitGroups waits until all __consumer_offsets partitions are loaded, because a checkpoint written earlier would lack
// committed offsets. This is needed only at feature level 0; at higher levels it returns at once.
func (n *Node) awaitGroups(ctx context.Context) error {
	img := n.base.Meta.Image()
	topic, found := img.Topic(kafka.GroupMetadataTopic)
	if !found || img.Supports(feature.Cluster) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupsTimeout)
	defer cancel()
	for {
		loaded := 0
		err := n.partitions.coordinators.Committed(func(checkpoint.Journal) error {
			loaded++
			return nil
		})
		if err != nil || loaded == len(topic.Partitions) {
			return err
		}
		if err := retry.Sleep(ctx, groupsPoll); err != nil {
			return err
		}
	}
}
