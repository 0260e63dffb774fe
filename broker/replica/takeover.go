package replica

import (
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/image"
)

// lead begins a leadership. What the bucket has is committed, whatever this broker has: after a power cut or an unclean
// election its log may end below the remote end, or have other records there. It gives such a log up before it serves,
// and goes on where the bucket ends; else one offset would have two records.
func (p *Partition) lead(previous, next *leadership) {
	ledBefore := previous != nil && previous.leader == next.leader
	if tier := next.tier; tier != nil && !ledBefore && strays(p.log, tier) {
		p.log.Follow(next.epoch)
		p.manager.options.Logger.Warn("a local log without the newest records of the object store is given up",
			"partition", p.topicPartition.String(), "end", p.log.EndOffset(), "remote end", tier.End,
			"epoch", int32(p.log.LatestEpoch()), "remote epoch", int32(tier.EndEpoch))
		if err := p.log.StartAs(next.epoch, tier.End); err != nil {
			p.manager.options.Logger.Error("a partition takes no records: its log cannot begin where the object store ends",
				"partition", p.topicPartition.String(), "err", err)
			return
		}
	}
	p.log.Lead(next.epoch)
	if next.tier != nil {
		p.log.SetHighWatermark(next.tier.End)
	}
}

// strays tells whether a log that is not led lacks something of what the bucket has. A log that has records of the
// leader epoch at the remote end, or of a later one, has copied them from a leader that had all before them.
func strays(log *storage.Log, tier *image.TierState) bool {
	switch end := log.EndOffset(); {
	case end < tier.End:
		return true
	case end == tier.End && log.LocalLogStartOffset() == end:
		return false // it has nothing
	}
	return tier.HasEndEpoch() && (log.LatestEpoch() < tier.EndEpoch || log.EpochAt(tier.End-1) > tier.EndEpoch)
}
