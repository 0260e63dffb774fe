package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// VerificationGuard ties an append to the coordinator's verification of its transaction; see
// storage.Log.BeginVerification.
type VerificationGuard = storage.VerificationGuard

// TransactionStart describes records that may start a transaction; see storage.TransactionStart.
type TransactionStart = storage.TransactionStart

// NoGuard is the guard of records that need no verification.
const NoGuard = storage.NoGuard

// BeginVerification returns the guard for records that the transaction coordinator must verify before the append, or
// NoGuard if they need no verification.
func (p *Partition) BeginVerification(start TransactionStart) (VerificationGuard, error) {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err == nil {
		err = p.check(state, image.JoinTransaction)
	}
	if err != nil || p.Attached() { // a read replica needs no verification, because Append rejects the records anyway
		return NoGuard, err
	}
	return log.BeginVerification(start), nil
}

// EndVerification ends a verification that BeginVerification started. If rejected is set, the log discards the guard,
// unless another verification is still using it.
func (p *Partition) EndVerification(producerID int64, epoch int16, guard VerificationGuard, rejected bool) {
	if log, err := p.leaderLog(kafka.NoLeaderEpoch); err == nil {
		log.EndVerification(producerID, epoch, guard, rejected)
	}
}

// Marker ends a producer's transaction in one partition.
type Marker struct {
	TopicPartition   kafka.TopicPartition
	ProducerID       int64
	ProducerEpoch    int16
	Type             record.ControlType
	CoordinatorEpoch int32
	// TransactionVersion is the transaction.version of the transaction. From version 2 on, ProducerEpoch is higher than
	// the epoch of the transaction's records, so a delayed marker cannot end the producer's next transaction (KIP-890,
	// KIP-1228).
	TransactionVersion int8
	// RecordTime gives the marker the timestamp of storage.Log.MarkerTimestamp instead of the broker's time.
	RecordTime bool
}

// WriteMarkers appends transaction markers and waits up to timeout for them to be committed. For each it returns nil or
// an error with a Kafka code: UNKNOWN_TOPIC_OR_PARTITION, INVALID_PRODUCER_EPOCH for a late marker,
// TRANSACTION_COORDINATOR_FENCED, CONCURRENT_TRANSACTIONS while the producer has a LostMarker, or any error of an
// append with acks=all. Retrying a marker is safe. If ctx ends first, all appended markers get its error.
func (m *Manager) WriteMarkers(ctx context.Context, markers []Marker, timeout time.Duration) []error {
	appended := m.AppendMarkers(markers, timeout)
	select {
	case <-appended.Done():
		return appended.Errs()
	case <-ctx.Done():
		for _, i := range appended.waiting {
			appended.errs[i] = fmt.Errorf("marker for %s: %w", markers[i].TopicPartition, ctx.Err())
		}
		return appended.errs
	}
}

// AppendedMarkers tracks appended transaction markers until they are committed.
type AppendedMarkers struct {
	errs    []error
	waiting []int // for each item of commit, its index in errs
	commit  *Commit
}

// AppendMarkers appends transaction markers, and starts a wait of at most timeout for their commit.
func (m *Manager) AppendMarkers(markers []Marker, timeout time.Duration) *AppendedMarkers {
	appended := &AppendedMarkers{errs: make([]error, len(markers))}
	var waits []CommitItem
	for i := range markers {
		item, err := m.appendMarker(&markers[i])
		if err != nil {
			appended.errs[i] = err
			continue
		}
		waits, appended.waiting = append(waits, item), append(appended.waiting, i)
	}
	appended.commit = m.AwaitCommit(waits, timeout)
	return appended
}

// Done returns a channel that is closed when every marker is committed or has failed, or the wait times out.
func (a *AppendedMarkers) Done() <-chan struct{} { return a.commit.Done() }

// Errs returns the result of each marker, as WriteMarkers does. Call it after Done is closed.
func (a *AppendedMarkers) Errs() []error {
	for n, i := range a.waiting {
		a.errs[i] = a.commit.Err(n)
	}
	return a.errs
}

func (m *Manager) appendMarker(marker *Marker) (CommitItem, error) {
	p, err := m.Partition(marker.TopicPartition)
	if err != nil {
		return CommitItem{}, err
	}
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err != nil {
		return CommitItem{}, err
	}
	// A read replica has no records of the transaction; succeed without a marker, so that the transaction can end.
	if p.Attached() {
		return CommitItem{Partition: p, LeaderEpoch: state.epoch}, nil
	}
	if err := p.check(state, image.EndTransaction); err != nil {
		return CommitItem{}, err
	}
	if err := p.checkInsyncReplicas(state); err != nil {
		return CommitItem{}, err
	}
	if err := p.checkMarked(state, marker.ProducerID, kafka.ConcurrentTransactions); err != nil {
		return CommitItem{}, err
	}
	timestamp := log.NowMs()
	if marker.RecordTime {
		timestamp = min(timestamp, log.MarkerTimestamp(marker.ProducerID))
	}
	batch := record.NewEndMarker(marker.ProducerID, marker.ProducerEpoch, timestamp,
		record.EndMarker{Type: marker.Type, CoordinatorEpoch: marker.CoordinatorEpoch})
	appended, err := p.appendOwn(log, state, batch, storage.AppendOptions{TransactionVersion: marker.TransactionVersion})
	return CommitItem{Partition: p, Offset: appended.RequiredOffset, LeaderEpoch: appended.LeaderEpoch}, err
}

// OpenTransaction is a transaction that has no marker yet in a partition, as seen by the leader in LeaderEpoch.
type OpenTransaction struct {
	TopicPartition   kafka.TopicPartition
	LeaderEpoch      kafka.LeaderEpoch
	FirstOffset      int64
	ProducerID       int64
	ProducerEpoch    int16
	CoordinatorEpoch int32 // coordinator epoch of the producer's last marker, or −1
}

// OpenTransactions returns the open transactions in the partitions that this broker leads and whose last stable offset
// is below the high watermark. It omits linked partitions, and transactions whose outcome is in the remote segments:
// see LostMarkers.
func (m *Manager) OpenTransactions() (open []OpenTransaction) {
	for _, p := range m.Partitions() {
		log, state, err := p.leading(kafka.NoLeaderEpoch)
		if err != nil || state.linked() || log.LastStableOffset() >= log.HighWatermark() {
			continue
		}
		for _, producer := range log.Producers() {
			if producer.TxnStartOffset >= 0 && !state.awaitsMarker(log, producer.ProducerID) {
				open = append(open, OpenTransaction{
					TopicPartition: p.topicPartition, LeaderEpoch: state.epoch, FirstOffset: producer.TxnStartOffset,
					ProducerID: producer.ProducerID, ProducerEpoch: producer.Epoch, CoordinatorEpoch: producer.CoordinatorEpoch,
				})
			}
		}
	}
	return open
}
