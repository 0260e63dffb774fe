package node

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/coordination"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/restore"
)

// catchUpWithBackup gives this broker's only replicas the backed-up records that they lack. It does not use the store
// after a clean restart.
func catchUpWithBackup(ctx context.Context, b *base.Base, h *history) {
	img := b.Meta.Image()
	interval, _ := backupInterval(b, img)
	if interval == 0 || !b.Live().Tier.Enabled || b.Restoring || !h.proof.Shared(img) || !b.MayLackRecords() {
		return
	}
	(&backup.CatchUp{
		Logger: b.Logger, NodeID: b.Config.NodeID, Location: backup.Location{Bucket: h.bucket, Cluster: img.ClusterID},
		Image: b.Meta.Image, Layers: b.Layers, Propose: b.Meta.Propose, Logs: b.Logs, Config: b.LogConfig,
		Recall: restore.Recall(h.bucket, h.tier.Manifests()), Commits: replayCommits, MayWrite: h.guard.Allow,
		Ceilings: func(ctx context.Context) (func(kafka.TopicIDPartition, int64) int64, error) {
			watermarkOf, err := checkpoint.Watermarks(ctx, h.bucket, img.ClusterID)
			return func(id kafka.TopicIDPartition, reached int64) int64 { return watermarkOf(id).Ceiling(reached, 0) }, err
		},
	}).Run(ctx)
}

// replayCommits implements backup.Commits.
func replayCommits(snapshot, batches []byte, committing []backup.Producer, visit func(key, value []byte) error) error {
	db, err := OpenScratchState()
	if err != nil {
		return err
	}
	return errors.Join(coordination.NewReplay(db).Commits(snapshot, batches, committing, visit), db.Close())
}
