package replica

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
)

// A restore, a recovery or an unclean election can lose the marker of a transaction whose records survive. Two cases
// can be detected without a coordinator: the transaction's records are already uploaded, or it is open on a follower
// but not on the leader. See docs/internals/decisions/0058.

// Unmarked is a transaction that has records in a log, but no commit or abort marker.
type Unmarked = storage.OpenTransaction

// LostMarker is a transaction that has ended, but is still open in a log of this broker because its marker was lost.
type LostMarker struct {
	Unmarked
	Partition *Partition
	// Uploaded is true if the remote segments record the transaction's outcome. Leads is true if this broker leads the
	// partition, and so must write the marker.
	Uploaded, Leads bool
}

// LostMarkers lists the lost markers in all partitions of this broker.
func (m *Manager) LostMarkers() (lost []LostMarker) {
	for _, p := range m.Partitions() {
		lost = append(lost, p.lostMarkers()...)
	}
	return lost
}

func (p *Partition) lostMarkers() (lost []LostMarker) {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err == nil && !state.onlySourceEpochs() {
		for _, t := range state.uploadedTransactions(log) {
			lost = append(lost, LostMarker{Unmarked: t, Partition: p, Uploaded: true, Leads: true})
		}
	}
	if state.deleted || state.linked() || !state.inSync || state.leader == p.manager.options.BrokerID {
		return lost
	}
	stable := p.leaderStable.Load()
	if log, err = p.usableLog(); err != nil || log.LastStableOffset() >= stable {
		return nil
	}
	// Find the transactions that the leader's last stable offset has passed without a marker. That happens if the
	// leader replicated the log after their records were compacted. Skip those with only deleted records, which may be
	// ongoing.
	for _, t := range log.OpenTransactions() {
		if log.VisibleStartOffset() <= t.LastOffset && t.LastOffset < stable {
			lost = append(lost, LostMarker{Unmarked: t, Partition: p, Uploaded: state.isUploaded(t)})
		}
	}
	return lost
}

// noteLeaderStable records the leader's last stable offset. It records 0 while the log ends below the leader's high
// watermark, because the log may then not have received all markers yet.
func (p *Partition) noteLeaderStable(log *storage.Log, response Fetched) {
	if log.EndOffset() < response.HighWatermark {
		response.LastStableOffset = 0
	}
	p.leaderStable.Store(response.LastStableOffset)
}

func (s *leadership) isUploaded(t Unmarked) bool {
	return s.tier != nil && s.tier.Segments > 0 && !breakage.RestoreAbortsCommitted &&
		t.IsUploaded(storage.RemoteRange{StartOffset: s.tier.Start, EndOffset: s.tier.End})
}

// uploadedTransactions returns a leader's open transactions whose outcome is in the remote segments. It takes no lock
// while the last stable offset is at or above the remote end.
func (s *leadership) uploadedTransactions(log *storage.Log) []Unmarked {
	if s.tier == nil || log.LastStableOffset() >= s.tier.End {
		return nil
	}
	return slices.DeleteFunc(log.OpenTransactions(), func(t Unmarked) bool { return !s.isUploaded(t) })
}

// awaitsMarker reports whether a producer has a lost marker that must be rewritten: its transaction is open in the log,
// but the remote segments record its outcome.
func (s *leadership) awaitsMarker(log *storage.Log, producerID int64) bool {
	return slices.ContainsFunc(s.uploadedTransactions(log), func(t Unmarked) bool { return t.ProducerID == producerID })
}

// checkMarked returns an error with the given retriable code while the producer's lost marker has not been rewritten.
// Until then, a new batch would join the transaction that has already ended, and a new marker could change its outcome.
func (p *Partition) checkMarked(state *leadership, producerID int64, code kafka.Errno) error {
	// Fail now: otherwise the producer state could finish loading from the bucket between this check and the append.
	if p.log.AwaitsRecall() {
		if err := p.log.CheckAppend(); err != nil {
			return err
		}
	}
	if state.awaitsMarker(p.log, producerID) {
		return fmt.Errorf("%s is reading the outcome of the last transaction of producer %d from tiered storage: %w",
			p.topicPartition, producerID, code)
	}
	return nil
}

// Append writes the marker on the leader. It keeps the producer epoch, so that a producer whose coordinator has
// survived can continue.
func (l LostMarker) Append(end record.ControlType) error {
	log, state, err := l.Partition.leading(kafka.NoLeaderEpoch)
	if err != nil {
		return err
	}
	if state.onlySourceEpochs() || !slices.Contains(state.uploadedTransactions(log), l.Unmarked) {
		return fmt.Errorf("the log has changed meanwhile: %w", kafka.NotLeaderOrFollower)
	}
	marker := record.NewEndMarker(l.ProducerID, l.ProducerEpoch, log.NowMs(),
		record.EndMarker{Type: end, CoordinatorEpoch: max(l.CoordinatorEpoch, 0)})
	_, err = l.Partition.appendOwn(log, state, marker, storage.AppendOptions{UseReserve: true})
	return err
}
