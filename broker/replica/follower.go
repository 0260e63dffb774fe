package replica

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// NextFetch is one partition of a follower's next Fetch request.
type NextFetch struct {
	Leader kafka.BrokerID // kafka.NoBroker if there is no leader to fetch from
	Epoch  kafka.LeaderEpoch
	// Offset is the follower's log end offset. LastEpoch is the leader epoch of its last record, or −1.
	Offset         int64
	LastEpoch      kafka.LeaderEpoch
	LogStartOffset int64
	LocalStart     LocalStart
	// Corrupt is true if the log has a corrupt or missing segment that the bucket cannot replace. The leader then does not
	// redirect consumers to this replica.
	Corrupt bool
	Cleaned int64 // the offset up to which the log is compacted; 0 unless the topic is compacted
	// Throttled is set if the follower replication quota applies to the replica, and the replica is not in the ISR. Wait
	// is the delay before it may fetch.
	Throttled bool
	Wait      time.Duration
}

// Fetched is one partition of the leader's Fetch response.
type Fetched struct {
	// Err is a kafka.Errno. With an offset error, LogStartOffset is the leader's local log start offset.
	Err            error
	Records        []byte
	HighWatermark  int64
	LogStartOffset int64
	Cleaned        int64 // the offset up to which all other replicas are compacted
	// Epochs lists the start offsets of leader epochs. The follower cannot derive them from the batches, because
	// compaction may have removed the first records of an epoch.
	Epochs epochs.History
	// Diverging replaces the records if the follower's log diverges from the leader's. It is the latest epoch that both
	// may share, with its end offset on the leader.
	Diverging *epochs.End
	// LastStableOffset is the leader's last stable offset. The follower uses it to detect transactions that are open only
	// in its own log, because their markers were lost.
	LastStableOffset int64
}

// NextFetch returns what to fetch from the leader. Under group commit it first flushes the log, because the leader
// takes the fetch offset as proof that all earlier records are durable.
func (p *Partition) NextFetch() (NextFetch, error) {
	p.nextFetch <- struct{}{}
	defer func() { <-p.nextFetch }()
	state := p.state.Load()
	if state.deleted || p.log == nil || state.leader == p.manager.options.BrokerID || state.leader == kafka.NoBroker {
		return NextFetch{Leader: kafka.NoBroker}, nil
	}
	next := NextFetch{Leader: state.leader, Epoch: state.epoch}
	if p.rereplicates.Load() {
		if err := p.discardForRereplication(state); err != nil {
			return next, err
		}
	}
	// If the replica fetched before its producer state is loaded, it could join the ISR and then block the next commit.
	if p.log.AwaitsRecall() {
		return next, fmt.Errorf("%s cannot replicate until it has read its producer state from the object store: %w",
			p.topicPartition, kafka.OffsetMovedToTieredStorage)
	}
	if err := p.checkMayFetch(state); err != nil {
		return next, err
	}
	if p.groupCommit() && p.log.FlushedOffset() < p.log.EndOffset() {
		if err := p.log.Flush(); err != nil {
			return next, err
		}
	}
	next.Offset, next.LogStartOffset = p.log.EndOffset(), p.log.LogStartOffset()
	next.LastEpoch, next.LocalStart = p.log.EpochAt(next.Offset-1), p.localStart(state)
	next.Corrupt = p.damage() != nil
	if next.Throttled = p.heldBack(state); next.Throttled && next.Offset < p.leaderHighWatermark.Load() {
		next.Wait = p.manager.traffic.Follower.Wait()
	}
	if p.Config().CleanupCompact {
		next.Cleaned = p.Cleaned()
	}
	return next, nil
}

// TakeFetched applies the leader's response to a request built from NextFetch in the given leader epoch. It appends the
// records or truncates the log, and does not retain the records' buffer. After an error, the caller should back off.
func (p *Partition) TakeFetched(epoch kafka.LeaderEpoch, response Fetched) error {
	log, err := p.usableLog()
	if err != nil {
		return err
	}
	switch {
	case errors.Is(response.Err, kafka.OffsetOutOfRange), errors.Is(response.Err, kafka.OffsetMovedToTieredStorage):
		return p.restartLog(log, epoch, response)
	case errors.Is(response.Err, kafka.ReplicaNotAvailable) && p.rereplicate():
		return nil
	case response.Err != nil:
		return response.Err
	case response.Diverging != nil:
		return p.cut(log, epoch, response)
	case p.hasUnprovenTail(log, epoch, response):
		return p.dropUnprovenTail(log, epoch)
	case len(response.Records) > 0:
		p.chargeFetched(len(response.Records))
		if endsInDeletedPart(log, response) {
			if err := log.StartAs(epoch, log.EndOffset()); err != nil {
				return err
			}
		}
		if err := p.appendWithEpochs(log, epoch, response); err != nil {
			return err
		}
		if p.groupCommit() {
			log.RequestFlush() // flush concurrently with other partitions; NextFetch waits for it
		}
	}
	p.OthersCleaned(epoch, response.Cleaned)
	return p.followBounds(log, response)
}

// endsInDeletedPart reports whether a follower's log ends inside the first batch of the response, and has only records
// below the leader's log start offset. Such a log must be emptied: leader epochs cannot reveal a divergence there, and
// only an empty log accepts the overlapping batch.
func endsInDeletedPart(log *storage.Log, response Fetched) bool {
	end := log.EndOffset()
	if response.LogStartOffset < end || log.LocalLogStartOffset() == end {
		return false
	}
	first, _, err := record.Next(response.Records)
	return err == nil && first.BaseOffset() < end && end <= first.LastOffset()
}

// followBounds applies the leader's high watermark and log start offset.
func (p *Partition) followBounds(log *storage.Log, response Fetched) error {
	p.leaderHighWatermark.Store(response.HighWatermark)
	p.noteLeaderStable(log, response)
	p.followHighWatermark()
	if p.state.Load().startedTier() != nil {
		return nil // a tiered log takes its start offset from the metadata
	}
	// The log start offset cannot pass the high watermark, which is waiting for a flush. Flush now, because a fetch
	// session does not send an unchanged log start offset again.
	if p.groupCommit() && log.HighWatermark() < min(response.LogStartOffset, log.EndOffset()) {
		if err := log.Flush(); err != nil {
			return err
		}
		p.followHighWatermark()
	}
	if start := min(response.LogStartOffset, log.HighWatermark()); start > log.LogStartOffset() {
		return log.MoveLogStart(start)
	}
	return nil
}

// startedTier returns the tier state, or nil if there is none or it holds only a ceiling (the lowest offset for new
// records). A quorum recovery creates such a state without a log start offset; until uploads begin, that offset comes
// from the leader's log.
func (s *leadership) startedTier() *image.TierState {
	if s.tier != nil && s.tier.End == 0 && s.tier.Ceiling > 0 {
		return nil
	}
	return s.tier
}

// followHighWatermark advances a follower's high watermark towards the one last received from the leader, and wakes the
// waiters if it has moved.
func (p *Partition) followHighWatermark() {
	before := p.log.HighWatermark()
	if p.log.SetHighWatermark(p.leaderHighWatermark.Load()) == before {
		return
	}
	if committed := p.manager.options.Committed; committed != nil {
		committed(p.topicPartition)
	}
	p.changed()
}

// cut truncates the log to the offset at which its leader epochs diverge from the leader's.
func (p *Partition) cut(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) error {
	end, to := log.EndOffset(), log.DivergesAt(*response.Diverging)
	if err := p.keepCommitted(log, epoch, to); err != nil {
		return err
	}
	p.manager.options.Logger.Info("truncated follower log to match the leader",
		"partition", p.topicPartition.String(), "end", end, "to", to, "highWatermark", log.HighWatermark())
	// The leader's epochs begin at its log start offset, so the logs may differ below it unnoticed. Discard the whole log:
	// its records count as deleted anyway, and their producer state could make this replica acknowledge a retry of a batch
	// that was never committed.
	if 0 < to && to <= response.LogStartOffset {
		return log.StartAs(epoch, to)
	}
	return log.TruncateAs(epoch, to)
}

// restartLog discards the local log, because the leader's log starts after its end or does not overlap it. A tiered
// log restarts at the remote end offset, so that uploaded records are not replicated again.
func (p *Partition) restartLog(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) error {
	from := response.LogStartOffset
	if from < 0 {
		return response.Err
	}
	tier := p.state.Load().startedTier()
	if tier == nil && errors.Is(response.Err, kafka.OffsetMovedToTieredStorage) {
		return fmt.Errorf("%s is tiered on its leader, but not yet in this broker's metadata: %w",
			p.topicPartition, response.Err)
	}
	if tier != nil {
		if tier.End < from {
			return fmt.Errorf("%s starts at offset %d on its leader, but its remote segments end at %d in the metadata: %w",
				p.topicPartition, from, tier.End, response.Err)
		}
		from = tier.End
	}
	if from == log.EndOffset() {
		return response.Err // nothing would change
	}
	if errors.Is(response.Err, kafka.OffsetOutOfRange) { // otherwise the discarded records are in the bucket
		if err := p.keepCommitted(log, epoch, from); err != nil {
			return err
		}
	}
	p.manager.options.Logger.Info("truncating follower log fully to restart it at a new offset",
		"partition", p.topicPartition.String(),
		"end", log.EndOffset(), "at", from, "because", response.Err)
	return log.StartAs(epoch, from)
}

// leadersChanged is a queue of partitions that a fetcher must reexamine, for example because their leader has changed.
type leadersChanged struct {
	signal chan struct{} // signals that changed is not empty

	mu      sync.Mutex // guards the field below; no other lock is taken under it
	changed []*Partition
}

func newLeadersChanged() leadersChanged { return leadersChanged{signal: make(chan struct{}, 1)} }

// note queues a changed partition and signals the fetcher.
func (f *leadersChanged) note(p *Partition) {
	f.mu.Lock()
	f.changed = append(f.changed, p)
	f.mu.Unlock()
	retry.Wake(f.signal)
}

// noteLeader notifies the fetcher of a new leader or leader epoch, unless this broker stays or starts as the leader.
func (p *Partition) noteLeader(previous, next *leadership) {
	same := previous != nil && previous.leader == next.leader && previous.epoch == next.epoch
	own := p.manager.options.BrokerID
	if !same && (next.leader != own || previous != nil && previous.leader != own) {
		p.manager.led.note(p)
	}
}

// LeadersChanged returns a channel that is signalled when TakeChanged has partitions to return.
func (m *Manager) LeadersChanged() <-chan struct{} { return m.led.signal }

// TakeChanged returns the partitions that the replica fetcher must reexamine, possibly with duplicates, and clears the
// list. A partition is listed when its leader, leader epoch or log changes, or a value that its fetches report, such as
// the cleaned offset. Partitions that this broker has always led are omitted.
func (m *Manager) TakeChanged() []*Partition {
	m.led.mu.Lock()
	changed := m.led.changed
	m.led.changed = nil
	m.led.mu.Unlock()
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i, p := range changed {
		if successor := m.byID[p.id]; successor != nil {
			changed[i] = successor // the log was reopened
		}
	}
	return changed
}
