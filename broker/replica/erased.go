package replica

import (
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// readUnlessErased is like Manager.readLocal, but returns storage.ErrNotLocal for offsets that an erasure covers, so
// that they are read from the remote segments. Local segments keep the erased records until they are deleted, and must
// not pass them to a consumer or another replica.
func (p *Partition) readUnlessErased(log *storage.Log, req storage.ReadRequest) (storage.ReadResult, error) {
	if state := p.state.Load(); req.Offset < state.erasedBelow && req.Offset >= log.LogStartOffset() &&
		req.Offset >= state.tier.Start && req.Offset < req.UpTo {
		return storage.ReadResult{}, storage.ErrNotLocal
	}
	return p.manager.readLocal(log, req)
}

// erasedBelow returns the offset below which the local log may have erased records. While tiered storage is being
// disabled, replicas copy those offsets from each other, so it leaves out the finished erasures that this broker has
// confirmed or that precede its segments.
func (p *Partition) erasedBelow(cfg *settings.TopicConfig) (end int64) {
	img := p.manager.newest()
	if cfg.RemoteStorageEnable || p.log == nil {
		return img.ErasedBelow(p.id)
	}
	for _, e := range img.Erasures {
		if e.TopicID != p.id.ID || int(p.id.Partition) >= len(e.Partitions) ||
			e.Node(p.manager.options.BrokerID).Confirmed == image.ErasureConfirming {
			continue
		}
		covered := e.Partitions[p.id.Partition].End
		if slices.ContainsFunc(p.log.Segments(), func(s storage.SegmentInfo) bool {
			return s.BaseOffset < covered && s.Size > 0 && (e.Stage != image.ErasureDone || s.FirstAppendedAt < e.FinishedAt)
		}) {
			end = max(end, covered)
		}
	}
	return end
}

// unfitWhileDisabling reports whether tiered storage is being disabled, and the local log cannot take the place of the
// remote segments, because it is corrupt or has missed an erasure.
func (p *Partition) unfitWhileDisabling(state *leadership) bool {
	return p.corruptWhileDisabling(state) ||
		p.isDisablingTier(state) && p.log != nil && p.log.LocalLogStartOffset() < state.erasedBelow
}
