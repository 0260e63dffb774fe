package node

import (
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/indexer"
	"github.com/firnlog/firn/tiering/pack"
)

// newIndexer creates the task that builds indexes, and lets lookups report unusable ones to it.
func newIndexer(b *base.Base, h *history, packer *pack.Packer, deps Dependencies) *indexer.Indexer {
	x := indexer.New(indexer.Options{
		Logger: b.Logger, BrokerID: b.Config.NodeID, Bucket: h.bucket, Metadata: b.Meta, Layers: b.Layers,
		Manifests: h.tier.Manifests(), Rewriter: h.rewriter, Local: b.Logs.Log, Heavy: b.Heavy, Scratch: packer.Scratch,
		DeleteLate: h.tier.DeleteLate, BytesPerSecond: b.Config.Tier.IndexBytesPerSecond,
		BlockBytes: deps.Thresholds.IndexBlockBytes, Schemas: func(topic string) schema.Source { return h.schemas(topic) },
	})
	h.tier.OnUnusableIndex(x.Suspect)
	return x
}
