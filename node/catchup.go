package node

import (
	"context"

	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/backup"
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
		Recall: restore.Recall(h.bucket, h.tier.Manifests()), MayWrite: h.guard.Allow,
	}).Run(ctx)
}
