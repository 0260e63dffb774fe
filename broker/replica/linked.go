package replica

import (
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The batches of a linked partition keep the leader epochs of their source. Its log is therefore in follower mode even
// on the leader, and this cluster's leader epochs serve only for fencing. See docs/internals/decisions/0050.

// Linked reports whether the partition is a read-only copy of another cluster's.
func (p *Partition) Linked() bool { return p.state.Load().linked() }

// FollowsSourceStart reports whether the log start offset follows that of a link's source, instead of being advanced by
// retention.
func (p *Partition) FollowsSourceStart() bool { return p.state.Load().link.States()&image.Mirror != 0 }

func (s *leadership) linked() bool { return s.link != nil && s.link.State != image.LinkOpen }

// onlySourceEpochs reports whether the log may take only batches copied from a link's source. The leader must then
// write no batches of its own, not even markers.
func (s *leadership) onlySourceEpochs() bool { return s.linked() && s.link.State != image.LinkEnding }

// linkCut returns the offset and epoch at which the partition's last promotion ended the copy, or false if the link
// records no promotion for it.
func (p *Partition) linkCut(state *leadership) (image.LinkCut, bool) {
	if state.link == nil || int(p.id.Partition) >= len(state.link.Cuts) {
		return image.LinkCut{}, false
	}
	return state.link.Cuts[p.id.Partition], true
}

// applyLink handles a change of leader or leader epoch for a partition that has or had a link. It holds or releases
// uploads, queues the partition for TakeCopies, and ends the transactions that a promotion left open.
func (p *Partition) applyLink(previous, next *leadership) {
	if previous != nil && previous.leader == next.leader && previous.epoch == next.epoch {
		return
	}
	if previous != nil && previous.link.Is(image.LinkSealed) && previous.link.Before == image.LinkOpen {
		p.resumedIn.Store(int32(next.epoch))
	}
	if p.log != nil { // the log is nil if it failed to open
		p.log.HoldUploads(p.mayDiscard(next))
	}
	if next.link.Is(image.LinkCopying) || previous != nil && previous.link.Is(image.LinkCopying) {
		p.manager.copies.note(p)
	}
	if err := p.EndCopiedTransactions(); err != nil {
		p.manager.options.Logger.Info("failed to end the open transactions of a promoted partition, retrying",
			"partition", p.topicPartition.String(), "err", err)
	}
}

// JustResumed reports whether the leader epoch is the one in which a promoted partition became a copy again.
func (c Copy) JustResumed() bool { return c.resumedIn.Load() == int32(c.Epoch) }

// mayDiscard reports whether a promoted partition that became a copy again may still have to discard the records
// written since its promotion. Uploads then wait until a comparison shows whether the source has those records too. It
// is false for a paused or stopped link, which makes no comparison and so would block uploads indefinitely.
func (p *Partition) mayDiscard(state *leadership) bool {
	cut, resumed := p.linkCut(state)
	compares := state.link.Is(image.LinkCopying) || state.link.Is(image.LinkSealed)
	return resumed && compares && (state.tier == nil || state.tier.End <= cut.Offset) &&
		p.log.EndOffset() > cut.Offset && p.log.LatestEpoch() >= cut.Epoch
}

// EndCopiedTransactions appends a marker for each transaction that the source left open at a promotion. It does nothing
// on a follower, or before the promotion is decided. Each marker bumps the producer epoch, which fences the producer.
func (p *Partition) EndCopiedTransactions() error {
	log, state, notLeading := p.leading(kafka.NoLeaderEpoch)
	cut, promoted := p.linkCut(state)
	if notLeading != nil || !promoted || state.onlySourceEpochs() {
		return nil
	}
	for _, producer := range log.Producers() {
		first := producer.TxnStartOffset
		if first < 0 || !state.linked() && (first >= cut.Offset || log.EpochAt(first) >= cut.Epoch) ||
			state.awaitsMarker(log, producer.ProducerID) {
			continue
		}
		end := record.EndMarker{Type: record.Abort, CoordinatorEpoch: max(producer.CoordinatorEpoch, 0)}
		if slices.Contains(cut.Commit, producer.ProducerID) {
			end.Type = record.Commit
		}
		marker := record.NewEndMarker(producer.ProducerID, min(producer.Epoch, math.MaxInt16-1)+1, log.NowMs(), end)
		if _, err := p.appendOwn(log, state, marker, storage.AppendOptions{UseReserve: true}); err != nil {
			return err
		}
	}
	return nil
}

// Settled reports whether this broker leads in the given epoch, its whole log is committed, and every in-sync follower
// has fetched at the log end offset in that epoch.
func (p *Partition) Settled(epoch kafka.LeaderEpoch) bool {
	log, state, err := p.leading(epoch)
	if err != nil || log.AwaitsRecall() || log.HighWatermark() < log.EndOffset() {
		return false
	}
	lags := p.FollowerLags()
	return state.followers == nil || lags != nil && !slices.ContainsFunc(lags, func(lag FollowerLag) bool {
		return lag.InSync && lag.EndOffset != log.EndOffset()
	})
}

// consumerEpochEnd returns the end offset of a leader epoch in a linked log, for a consumer's OffsetForLeaderEpoch
// request. The result may be beyond the log end offset, because the consumer may have read further at the source.
func (p *Partition) consumerEpochEnd(log *storage.Log, epoch kafka.LeaderEpoch) (epochs.End, error) {
	history, logEnd := log.EpochsAndEnd()
	end, source := history.ClosedEndOf(epoch, logEnd), p.sourceEnd.Load()
	state := p.state.Load()
	switch cut, resumed := p.linkCut(state); {
	case resumed && cut.Epoch <= epoch && epoch < state.epoch && log.LatestEpoch() < cut.Epoch:
		end.EndOffset = min(end.EndOffset, cut.Offset) // the records of that epoch were discarded
	case source == nil || source.EndOffset <= log.EndOffset() || epoch < max(log.LatestEpoch(), 0):
	case epoch >= source.Epoch:
		end = epochs.End{Epoch: epoch, EndOffset: source.EndOffset}
	case epoch > end.Epoch:
		return end, fmt.Errorf("leader epoch %d of %s is not copied yet: %w", epoch, p.topicPartition,
			kafka.OffsetNotAvailable)
	}
	return end, nil
}

// awaitsSource reports whether a consumer is at or beyond the end of a linked log, in an epoch that has not ended. The
// link may still copy those records, and an error would make the consumer reset its position.
func awaitsSource(log *storage.Log, f *FetchPartition) bool {
	if f.LastFetchedEpoch == kafka.NoLeaderEpoch {
		return f.Offset > log.EndOffset()
	}
	return f.Offset >= log.EndOffset() && f.LastFetchedEpoch >= log.LatestEpoch()
}

// followerAhead returns a diverging response and true if a follower of a linked partition has more of the source's
// records than its leader, or different ones. Call it before noteFetch: the leader may copy the same records at any
// moment, and an idle follower whose fetch was neither recorded nor rejected would never repeat it.
func (p *Partition) followerAhead(f *FetchPartition) (FetchResult, bool) {
	log, err := p.leaderLog(f.CurrentLeaderEpoch)
	if err != nil || f.LastFetchedEpoch == kafka.NoLeaderEpoch {
		return FetchResult{}, false
	}
	diverging, differs := divergence(log, f)
	if !differs {
		return FetchResult{}, false
	}
	result := bounds(log)
	result.LogStartOffset = log.LogStartOffset() // followers replicate hidden records too
	result.Diverging = &diverging
	return result, true
}
