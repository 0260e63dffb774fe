package replica

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The special timestamp values of a ListOffsets request.
const (
	TimestampLatest            int64 = -1
	TimestampEarliest          int64 = -2
	TimestampMax               int64 = -3 // KIP-734
	TimestampEarliestLocal     int64 = -4 // KIP-405
	TimestampLatestTiered      int64 = -5 // KIP-1005
	TimestampEarliestPending   int64 = -6 // earliest pending upload, KIP-1023
	unknownOffset, noTimestamp       = int64(-1), int64(-1)
)

// notFound is the result if no record matches. It is not an error.
var notFound = storage.TimestampOffset{Offset: unknownOffset, Timestamp: noTimestamp, Epoch: kafka.NoLeaderEpoch}

// OffsetQuery is one partition of a ListOffsets request.
type OffsetQuery struct {
	Timestamp          int64
	CurrentLeaderEpoch kafka.LeaderEpoch
	Isolation          Isolation
	// Debugging lets followers answer the query too, and makes it include uncommitted records.
	Debugging bool
	// Markers lets a lookup by timestamp find transaction markers, whatever the broker's setting is.
	Markers bool
}

// limit returns the exclusive upper bound of the offsets that the query may find.
func (q OffsetQuery) limit(log *storage.Log) int64 {
	if q.Debugging {
		return log.EndOffset()
	}
	return limit(log, q.Isolation)
}

// SearchesRecords reports whether FindOffset searches records for a timestamp, and so may read from the object store.
func SearchesRecords(timestamp int64) bool { return timestamp >= 0 || timestamp == TimestampMax }

// ShowsRemote reports whether some records that are visible to clients exist only in the object store.
func (p *Partition) ShowsRemote() bool {
	return p.log != nil && showsRemote(p.log) || p.uploadedTier() != nil
}

// FindOffset handles one partition of ListOffsets. A lookup by timestamp may block on the object store until ctx
// ends, so call it from wire.Reply.Finish.
func (p *Partition) FindOffset(ctx context.Context, query OffsetQuery) (storage.TimestampOffset, error) {
	if tier := p.uploadedTier(); tier != nil {
		return p.findUploaded(ctx, tier, query)
	}
	if start, serves := p.servesSealed(); serves {
		return p.findSealed(start, query)
	}
	if query.Debugging {
		log, state, err := p.holding(query.CurrentLeaderEpoch)
		if err != nil {
			return notFound, err
		}
		return p.findOffset(ctx, log, state, query)
	}
	log, state, err := p.leading(query.CurrentLeaderEpoch)
	if err != nil {
		return notFound, err
	}
	behind := state.behind(log) // checked first: the high watermark may catch up during the lookup
	found, err := p.findOffset(ctx, log, state, query)
	toEnd := query.Timestamp == TimestampLatest || query.Timestamp == TimestampMax ||
		found == notFound && query.Timestamp >= 0
	if err == nil && toEnd && p.isolated.Load() && !p.manager.alone.Load() {
		return notFound, ErrIsolated // a job would restore its state without the records of the next leader
	}
	if err == nil && behind && toEnd {
		return notFound, fmt.Errorf("the high watermark of %s has not reached the start of the leader's epoch: %w",
			p.topicPartition, kafka.OffsetNotAvailable)
	}
	return found, err
}

// behind reports whether the previous leader may have shown clients a higher high watermark (KIP-207).
func (s *leadership) behind(log *storage.Log) bool {
	return s.followers != nil && log.HighWatermark() < s.begin
}

func (p *Partition) findOffset(ctx context.Context, log *storage.Log, state *leadership, query OffsetQuery) (
	storage.TimestampOffset, error,
) {
	switch query.Timestamp {
	case TimestampLatest:
		return storage.TimestampOffset{
			Offset: query.limit(log), Timestamp: noTimestamp, Epoch: log.LatestEpoch(),
		}, nil
	case TimestampEarliest:
		return at(log, log.VisibleStartOffset()), nil
	case TimestampEarliestLocal:
		return at(log, log.VisibleLocalStartOffset()), nil
	case TimestampLatestTiered:
		if state.tier == nil || state.tier.End <= state.tier.VisibleStart() {
			return notFound, nil
		}
		return at(log, state.tier.End-1), nil
	case TimestampEarliestPending:
		if state.tier == nil {
			return notFound, nil
		}
		return at(log, max(state.tier.End, log.VisibleStartOffset())), nil
	case TimestampMax:
		return p.maxTimestamp(ctx, log, query.limit(log))
	}
	if query.Timestamp < 0 {
		return notFound, fmt.Errorf("invalid timestamp %d for %s: %w",
			query.Timestamp, p.topicPartition, kafka.InvalidRequest)
	}
	return p.offsetForTimestamp(ctx, log, query)
}

// at returns a lookup result with an offset, its leader epoch and no timestamp.
func at(log *storage.Log, offset int64) storage.TimestampOffset {
	return storage.TimestampOffset{Offset: offset, Timestamp: noTimestamp, Epoch: log.EpochAt(offset)}
}

// remotePart reports whether the log has records, hidden or not, below its local log start offset. They exist only in
// the object store.
func remotePart(log *storage.Log) bool { return log.LogStartOffset() < log.LocalLogStartOffset() }

// offsetForTimestamp searches tiered storage and then the local log. A segment that is uploaded and deleted locally in
// between is in neither search, so the look-up is repeated if the local log start offset has moved.
func (p *Partition) offsetForTimestamp(ctx context.Context, log *storage.Log, query OffsetQuery) (
	storage.TimestampOffset, error,
) {
	for {
		localStart := log.LocalLogStartOffset()
		found, err := p.searchTimestamp(ctx, log, query)
		if err != nil || found != notFound && found.Offset < localStart || log.LocalLogStartOffset() == localStart {
			return found, err
		}
		if err := ctx.Err(); err != nil {
			return notFound, fmt.Errorf("look up timestamp %d of %s: %w", query.Timestamp, p.topicPartition, err)
		}
	}
}

func (p *Partition) searchTimestamp(ctx context.Context, log *storage.Log, query OffsetQuery) (
	storage.TimestampOffset, error,
) {
	remote, local := RemoteLog.OffsetForTimestamp, log.OffsetForTimestamp
	if query.Markers {
		remote, local = RemoteLog.RecordOrMarkerSince, log.RecordOrMarkerSince
	}
	if showsRemote(log) || log.Damage() != nil && p.uploadedEnd() > log.VisibleStartOffset() {
		found, ok, err := remote(p.manager.options.Remote, ctx, p.id, query.Timestamp)
		if err != nil {
			return notFound, fmt.Errorf("look up timestamp %d of %s in tiered storage: %w",
				query.Timestamp, p.topicPartition, err)
		}
		if ok && found.Offset < query.limit(log) {
			return found, nil
		}
	}
	found, ok, err := local(query.Timestamp, query.limit(log))
	if err != nil || !ok {
		return notFound, err
	}
	return found, nil
}

func (p *Partition) maxTimestamp(ctx context.Context, log *storage.Log, upTo int64) (
	storage.TimestampOffset, error,
) {
	best, ok, err := log.MaxTimestamp(upTo)
	if err != nil {
		return notFound, err
	}
	if showsRemote(log) {
		// The local search has covered at least the offsets from the current local log start on.
		remote, found, err := p.manager.options.Remote.MaxTimestamp(ctx, p.id, best.Timestamp, log.VisibleLocalStartOffset())
		if err != nil {
			return notFound, fmt.Errorf("look up the maximum timestamp of %s in tiered storage: %w", p.topicPartition, err)
		}
		// On equal timestamps the earlier record wins, which is the remote one.
		if found && (!ok || remote.Timestamp >= best.Timestamp) {
			best, ok = remote, true
		}
	}
	if !ok {
		return notFound, nil
	}
	return best, nil
}

// EndOffsetForEpoch handles OffsetForLeaderEpoch (KIP-101, KIP-279). It returns the largest epoch at or below the
// requested one, with its end offset.
func (p *Partition) EndOffsetForEpoch(epoch, current kafka.LeaderEpoch) (epochs.End, error) {
	if tier := p.uploadedTier(); tier != nil {
		return p.offlineEpochEnd(epoch, current, tier.VisibleStart(), p.uploadedEpochEnd)
	}
	if start, serves := p.servesSealed(); serves {
		return p.offlineEpochEnd(epoch, current, start, p.sealedEpochEnd)
	}
	log, err := p.leaderLog(current)
	if err == nil && p.mayBeOvertaken(log, unknownOffset, epoch) {
		err = ErrIsolated
	}
	if err != nil {
		return epochs.Unknown(), err
	}
	history, logEnd := log.EpochsAndEnd()
	end := history.EndOf(epoch, logEnd)
	if p.Attached() {
		end = history.OpenEndOf(epoch, logEnd)
	} else if p.Linked() {
		if end, err = p.consumerEpochEnd(log, epoch); err != nil {
			return end, err
		}
	}
	return visibleEnd(end, epoch, log.VisibleStartOffset()), nil
}

// visibleEnd adjusts the end of a requested epoch as if the hidden records below start were already removed.
func visibleEnd(end epochs.End, requested kafka.LeaderEpoch, start int64) epochs.End {
	if end.EndOffset >= 0 && end.EndOffset < start {
		return epochs.End{Epoch: requested, EndOffset: start}
	}
	return end
}

// Behind reports whether appended records are uncommitted only because this broker has not flushed them. A request for
// the latest offset then waits until AwaitTarget is committed, so that a client reads its own writes.
func (p *Partition) Behind() bool {
	return p.log != nil && p.log.HighWatermark() < p.log.EndOffset() && p.commitsAlone()
}

// commitsAlone reports whether the leader can commit records without any follower: the ISR has one member, and the
// minimum ISR size requires no more.
func (p *Partition) commitsAlone() bool {
	state := p.state.Load()
	return state.isr == 1 && state.minimum <= 1
}

// Await returns the CommitItem for the records below an offset, in the current leader epoch.
func (p *Partition) Await(offset int64) CommitItem {
	return CommitItem{Partition: p, Offset: offset, LeaderEpoch: p.LeaderEpoch()}
}

// AwaitTarget returns the offset to pass to Await to wait for all appends so far: the log end offset.
func (p *Partition) AwaitTarget() int64 {
	if p.log == nil {
		return 0
	}
	return p.log.EndOffset()
}

// DeleteRecords advances the log start offset to offset, or to the high watermark for −1, and returns the new one. It
// may block on the metastore, so call it from wire.Reply.Finish.
func (p *Partition) DeleteRecords(ctx context.Context, offset int64) (int64, error) {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	// Check for a legal hold only after the cleanup policy, because lifting the hold would not help a compacted topic.
	if err == nil {
		err = p.checkOnly(^image.Held, state, image.DeleteRecords)
	}
	if err != nil {
		return unknownOffset, err
	}
	if cfg := p.config.Load(); cfg.CleanupCompact && !cfg.CleanupDelete {
		return unknownOffset, fmt.Errorf("cannot delete records of %s: its cleanup.policy is only compact: %w",
			p.topicPartition, kafka.PolicyViolation)
	}
	if err := p.check(state, image.DeleteRecords); err != nil {
		return unknownOffset, err
	}
	highWatermark := log.HighWatermark()
	if offset == -1 {
		offset = highWatermark
	}
	if offset < 0 || offset > highWatermark {
		return unknownOffset, fmt.Errorf("delete records of %s below %d with high watermark %d: %w",
			p.topicPartition, offset, highWatermark, kafka.OffsetOutOfRange)
	}
	if offset > log.VisibleStartOffset() || state.tier != nil && state.tier.Undo.ForTable {
		err = p.MoveLogStart(ctx, offset)
	}
	start := max(offset, log.VisibleStartOffset())
	if err == nil {
		err = log.SyncLogStart() // a retry must not succeed before the first attempt is durable
	}
	if err != nil {
		return unknownOffset, fmt.Errorf("delete records of %s: %w", p.topicPartition, err)
	}
	return start, nil
}
