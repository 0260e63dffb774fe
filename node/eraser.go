package node

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/erase"
)

func newEraser(b *base.Base, h *history, p *partitions, deps Dependencies) *erase.Eraser {
	// The node creates its registry after the eraser.
	schemas := sync.OnceValue(func() func(tables.Table) schema.Source { return tableSchemas(b, p, deps.Network) })
	return erase.New(erase.Options{
		Schemas: func(topic *image.Topic) schema.Source {
			return schemas()(tables.Table{Topic: topic.Name, Export: settings.ExportOf(topic.Configs)})
		},
		Replays:    survey.Cluster{Image: b.Meta.Image, Brokers: p.questions}.Replays,
		LocalStore: strings.HasPrefix(b.Config.ObjectStore, "file:"),
		Logger:     b.Logger, NodeID: b.Config.NodeID, Now: b.Now, Heavy: b.Heavy, Metadata: b.Meta, Garbage: b.Meta,
		Reserved: b.Meta.Reserved, Brokers: p.questions, Logs: b.Logs, Leader: p.erasedLeader, Bucket: h.bucket,
		Tier: h.tier, Rewriter: h.rewriter, Checkpoint: h.checkpoints.Flush, Grace: b.Config.Tier.Grace,
		Owns: h.guard.Check, Evictable: h.tier.Tracker().Evictable, EraseBackup: p.backup.Erase, Layers: b.Layers,
	})
}

// erasedLeader returns the erase.Leader for a partition. It fails unless this broker leads the partition.
func (p *partitions) erasedLeader(id kafka.TopicIDPartition) (erase.Leader, error) {
	partition, err := p.replicas.PartitionByID(id)
	if err != nil {
		return erase.Leader{}, fmt.Errorf("this broker has no replica: %w", kafka.NotLeaderOrFollower)
	}
	epoch := partition.LeaderEpoch()
	if err := partition.CheckLeader(epoch); err != nil {
		return erase.Leader{}, err
	}
	log, err := partition.Log()
	return erase.Leader{
		Log: log, Epoch: epoch, UploadsPaused: partition.Config().RemoteCopyDisable,
		HighWatermark: func(ctx context.Context) (int64, error) {
			// If records, such as those produced with acks=1, need only this broker's flush to be committed, flush now so that
			// the high watermark covers them.
			if partition.Behind() {
				if err := log.Flush(); err != nil {
					return 0, err
				}
			}
			query := replica.OffsetQuery{Timestamp: replica.TimestampLatest, CurrentLeaderEpoch: epoch}
			latest, err := partition.FindOffset(ctx, query)
			return latest.Offset, err
		},
	}, err
}

// Eraser returns the component behind the HTTP routes for erasure.
func (i Inspector) Eraser() *erase.Eraser { return i.node.partitions.eraser }
