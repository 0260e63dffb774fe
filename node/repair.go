package node

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/restore"
)

func newRepairer(b *base.Base, h *history, p *partitions) *repair.Repairer {
	repairer := repair.New(repair.Options{
		Logger: b.Logger, Registerer: b.Registerer, BrokerID: b.Config.NodeID, Metadata: b.Meta, Tracker: h.tier.Tracker(),
		Rewriter: h.rewriter, Cleaner: p.cleaner, Brokers: p.questions, AdoptedAt: h.guard.AdoptedAt,
		Log: func(id kafka.TopicIDPartition) (*storage.Log, error) {
			partition, err := p.replicas.PartitionByID(id)
			if err != nil {
				return nil, err
			}
			return partition.Log()
		},
		Compacted: h.points.Compacted, Repaired: p.retention.Wake,
	})
	h.verifier.OnRequest(repairer.Recheck)
	return repairer
}

// newRecall returns the function that loads a log's state from the bucket when a replica starts at the remote end
// offset. The replica needs that state before it replicates.
func newRecall(h *history, p *partitions) storage.Recall {
	recall := restore.Recall(h.bucket, h.tier.Manifests())
	return func(ctx context.Context, id kafka.TopicIDPartition, start int64) (*storage.RestoredLog, error) {
		if err := p.repairer.ConfirmReassignment(ctx, id, start); err != nil {
			return nil, err
		}
		return recall(ctx, id, start)
	}
}
