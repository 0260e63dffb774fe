package replica

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// lead begins a leadership. What the bucket has is committed, whatever this broker has: after a power cut or an unclean
// election its log may end below the remote end, or have other records there. It gives such a log up before it serves,
// and goes on where the bucket ends; else one offset would have two records.
func (p *Partition) lead(previous, next *leadership) {
	// A metadata snapshot may skip epochs, in which other brokers may have led.
	continues := previous != nil && previous.leader == next.leader && previous.epoch+1 == next.epoch
	compares := next.tier != nil && !continues
	if compares {
		p.log.Follow(next.epoch) // stops appends, and drops an epoch without records from the comparison
	}
	if tier := next.tier; compares && strays(p.log, tier) {
		p.manager.options.Logger.Warn("discarding local log that lacks the newest records in tiered storage",
			"partition", p.topicPartition.String(), "end", p.log.EndOffset(), "remote_end", tier.End,
			"epoch", int32(p.log.LatestEpoch()), "remote_epoch", int32(tier.EndEpoch))
		if err := p.log.StartAs(next.epoch, tier.End); err != nil {
			p.manager.options.Logger.Error("partition rejects appends: failed to restart its log at the remote end offset",
				"partition", p.topicPartition.String(), "err", err)
			return
		}
	}
	if next.onlySourceEpochs() {
		p.leadLinked(previous, next)
	} else {
		p.log.Lead(next.epoch)
	}
	if next.tier != nil {
		p.log.SetHighWatermark(max(next.tier.End, next.hiddenEnd())) // only committed records are hidden
	}
}

// strays reports whether a log that is not led lacks records that the bucket has, or has others in their place.
func strays(log *storage.Log, tier *image.TierState) bool {
	switch end := log.EndOffset(); {
	case end < tier.End:
		return true
	case end == tier.End && log.LocalLogStartOffset() == end, !tier.HasEndEpoch():
		return false // there is nothing to compare
	case log.LatestEpoch() == kafka.NoLeaderEpoch: // its log start offset had passed all records, which were committed
		epoch, found := batchEpochAt(log, tier.End-1)
		return found && epoch != tier.EndEpoch
	case log.LatestEpoch() < tier.EndEpoch:
		return true
	case tier.Start >= tier.End: // even an in-sync replica may have other records below the log start offset
		return false
	case log.EpochAt(tier.End-1) > tier.EndEpoch:
		return true
	}
	// An older epoch at the remote end may be the result of compaction. It is not if the batch is still there, and the
	// log has gone on to a later epoch without any record of the bucket's.
	if log.EpochAt(tier.End-1) == tier.EndEpoch || log.EndOffsetForEpoch(tier.EndEpoch).Epoch == tier.EndEpoch {
		return false
	}
	_, found := batchEpochAt(log, tier.End-1)
	return found
}

// batchEpochAt returns the leader epoch of the local batch that is known to contain an offset.
func batchEpochAt(log *storage.Log, offset int64) (epoch kafka.LeaderEpoch, found bool) {
	read, err := log.Read(storage.ReadRequest{Offset: offset, AtLeastOne: true, UpTo: log.EndOffset()})
	if err != nil {
		return kafka.NoLeaderEpoch, false
	}
	defer read.Region.Release()
	if read.Size == 0 || read.FirstOffset > offset {
		return kafka.NoLeaderEpoch, false
	}
	header := make(record.Batch, record.HeaderSize)
	n, _ := read.Region.ReadAt(header, 0)
	return header.LeaderEpoch(), n == len(header)
}
