package replica

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// FetchPartition is one partition of a Fetch request.
type FetchPartition struct {
	// Partition is nil if this broker does not have the partition, or the client may not read it. Err is then the error
	// for the response.
	Partition *Partition
	Err       error

	Offset             int64
	MaxBytes           int
	CurrentLeaderEpoch kafka.LeaderEpoch
	// LastFetchedEpoch is the leader epoch of the last record that the follower or consumer has fetched, or −1 if unknown.
	// It is used to detect divergence.
	LastFetchedEpoch kafka.LeaderEpoch
	// Cleaned is the offset up to which the follower's log is compacted.
	Cleaned int64
	// LogStartOffset is where the follower's log begins.
	LogStartOffset int64
	LocalStart     LocalStart
	// Corrupt is true if the follower's log has a corrupt segment that is not uploaded.
	Corrupt bool

	// Subscription is set for a partition of a session.
	Subscription *Subscription
	seen         uint64 // Subscription.changes when the read began
	told         int64  // the high watermark in the last response
}

// FetchResult is one partition of a Fetch response. The offsets are set whenever the partition could be read, with or
// without records. An error leaves them at −1, as in Kafka.
type FetchResult struct {
	Err              error
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	// Cleaned is sent to followers of a compacted partition. It is the offset up to which all other replicas are
	// compacted.
	Cleaned int64
	// Epochs lists, for a follower, the start offsets of the records' leader epochs. It is nil once the follower has
	// reached the latest epoch.
	Epochs epochs.History
	// AtEnd means that the reader has nothing more to read, so a fetch session can skip the partition until it changes. It
	// normally stays false for a consumer while the log has uncommitted records.
	AtEnd bool
	// Referral, if set, redirects the consumer to ReadReplica.
	Referral    Referral
	ReadReplica kafka.BrokerID
	// Diverging is set instead of records when the reader's log and ours disagree (KIP-595).
	Diverging *epochs.End

	// Region or Data holds the records, as a range of a file or as bytes from the object store. Hold, if set, keeps them
	// valid until it is released.
	Region vfs.Region
	Data   []byte
	Hold   Hold
	// Heavy is set for a catch-up read, whose records are sent within this budget.
	Heavy *heavy.Budget
	// Aborted are the aborted transactions that a read_committed consumer must skip, ordered by first offset.
	Aborted []storage.AbortedTransaction

	counted int // the size of records that were counted instead of read
}

// Hold releases the buffer or file that backs records loaded from the object store or the disk. It is nil if there is
// nothing to release.
type Hold func()

// Release calls h unless it is nil. Call it exactly once.
func (h Hold) Release() {
	if h != nil {
		h()
	}
}

// Size is the number of bytes of records.
func (r *FetchResult) Size() int { return int(r.Region.Size()) + len(r.Data) + r.counted }

// Release releases the buffer or file that backs the records. Call it exactly once.
func (r *FetchResult) Release() {
	if r.Region.File() != nil {
		r.Region.Release()
	}
	r.Hold.Release()
}

// failed is the result for a partition that could not be read at all.
func failed(err error) FetchResult {
	return FetchResult{Err: err, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1}
}

// coldRead is a read that must wait for the disk or the object store.
type coldRead struct {
	partition *Partition
	request   storage.RemoteReadRequest
	local     bool // the records are on the local disk
	ready     bool // the records are remote, but already cached
	recheck   bool // verify the batches again; see storage.ReadRequest.Recheck
	isolation Isolation
}

// read reads one partition on its leader. If the records are only in the object store, or are not in the page cache, it
// returns no records, and cold describes the read that loads them. A follower may read up to the log end offset.
func (m *Manager) read(f *FetchPartition, params *FetchParams, maxBytes int, atLeastOne bool) (
	result FetchResult, cold *coldRead,
) {
	if f.Err != nil {
		return failed(f.Err), nil
	}
	if tier := f.Partition.uploadedTier(); tier != nil {
		return f.Partition.readUploaded(tier, f, params, maxBytes)
	}
	if start, serves := f.Partition.servesSealed(); serves {
		return f.Partition.readSealed(start, f, params, maxBytes, atLeastOne), nil
	}
	log, err := f.Partition.leaderLog(f.CurrentLeaderEpoch)
	if err != nil {
		return failed(err), nil
	}
	if f.Partition.Attached() {
		return readAttached(log, f, params, maxBytes)
	}
	return m.readLog(log, f, params, maxBytes, atLeastOne)
}

// readLog is the part of read for a partition whose records come from its own, online log.
func (m *Manager) readLog(log *storage.Log, f *FetchPartition, params *FetchParams, maxBytes int, atLeastOne bool) (
	result FetchResult, cold *coldRead,
) {
	if params.Follower == nil && f.Partition.mayBeOvertaken(log, f.Offset, f.LastFetchedEpoch) {
		return failed(ErrIsolated), nil
	}
	result = bounds(log)
	if params.Follower != nil {
		result.LogStartOffset = log.LogStartOffset() // followers replicate hidden records too
		if f.Partition.Config().CleanupCompact {
			result.Cleaned = f.Partition.CleanedBesides(params.Follower.ID)
		}
	} else if f.Partition.Linked() && awaitsSource(log, f) {
		result.AtEnd = true
		return result, nil
	}
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch {
		diverging, differs := divergence(log, f)
		if diverging.Epoch == kafka.NoLeaderEpoch {
			return failed(fmt.Errorf("%s has no leader epoch %d: %w",
				f.Partition.topicPartition, f.LastFetchedEpoch, outOfRange(log, params))), nil
		}
		if differs {
			result.Diverging = &diverging
			return result, nil
		}
	}
	if params.Follower == nil && f.Offset < result.LogStartOffset {
		return failed(fmt.Errorf("fetch %s from %d, below its log start offset %d: %w",
			f.Partition.topicPartition, f.Offset, result.LogStartOffset, kafka.OffsetOutOfRange)), nil
	}
	if params.Follower == nil && isInPendingGap(log, f) {
		result.AtEnd = true // the consumer has read lost records; new records will start at or after its offset
		return result, nil
	}
	result, cold = m.readRecords(log, result, f, params, maxBytes, atLeastOne)
	if params.sendsEpochs() && (result.Size() > 0 || cold != nil) { // skip idle partitions, to avoid taking the log's lock
		result.Epochs = epochsAhead(log, f)
	}
	return result, cold
}

// sendsEpochs reports whether results should include leader epoch start offsets: the fetch is from a follower, and is
// reading records instead of counting them.
func (p *FetchParams) sendsEpochs() bool { return p.Follower != nil && p.tally == nil }

func isInPendingGap(log *storage.Log, f *FetchPartition) bool {
	return f.Offset > log.EndOffset() && f.Offset <= f.Partition.state.Load().ceiling()
}

// bounds returns a result with offsets but no records. It reads the high watermark once, so that the whole result is
// consistent while the log advances.
func bounds(log *storage.Log) FetchResult {
	highWatermark := log.HighWatermark()
	return FetchResult{
		HighWatermark:    highWatermark,
		LastStableOffset: min(log.VisibleStableOffset(), highWatermark),
		LogStartOffset:   log.VisibleStartOffset(),
	}
}

// readRecords adds the records that the reader may see to result, which already has its offsets. If they must first be
// loaded from the disk or the bucket, it returns a coldRead instead.
func (m *Manager) readRecords(log *storage.Log, result FetchResult, f *FetchPartition, params *FetchParams,
	maxBytes int, atLeastOne bool,
) (FetchResult, *coldRead) {
	if m.withholds(f, params, result.HighWatermark) {
		return result, nil
	}
	upTo, isolation := result.HighWatermark, params.Isolation
	switch {
	case params.Follower != nil:
		upTo, isolation = log.EndOffset(), ReadUncommitted
	case isolation == ReadCommitted:
		upTo = result.LastStableOffset
	}
	recheck := f.Partition.isOutsideISR(params.Follower)
	read, err := f.Partition.readLocal(log, params, storage.ReadRequest{
		Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: atLeastOne, UpTo: upTo, Tally: params.tally,
		Recheck: recheck, WithAborted: isolation == ReadCommitted,
	})
	local := errors.Is(err, vfs.ErrNotResident)
	switch {
	case params.Follower != nil && errors.Is(err, kafka.OffsetOutOfRange):
		return failed(fmt.Errorf("fetch %s from %d: %w", f.Partition.topicPartition, f.Offset, outOfRange(log, params))), nil
	case params.Follower != nil && errors.Is(err, storage.ErrNotLocal): // the follower restarts at the remote end
		return failed(fmt.Errorf("%s has offset %d only in tiered storage: %w",
			f.Partition.topicPartition, f.Offset, kafka.OffsetMovedToTieredStorage)), nil
	case local || errors.Is(err, storage.ErrNotLocal):
		return result, &coldRead{
			partition: f.Partition, local: local, isolation: isolation, recheck: recheck,
			request: storage.RemoteReadRequest{
				Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: true, UpTo: upTo,
			},
		}
	case err != nil:
		return failed(fmt.Errorf("fetch %s from %d: %w", f.Partition.topicPartition, f.Offset, err)), nil
	case params.tally != nil && read.Size > 0:
		// More records follow in a later segment, so complete the fetch now, as Kafka does.
		result.counted = read.Size
		if read.Final {
			result.counted = max(read.Size, params.MinBytes)
		}
		return result, nil
	}
	result.Region, result.Aborted = read.Region, read.Aborted
	if isBehind(read, min(upTo, result.HighWatermark)) {
		result.Heavy = m.options.Heavy
	}
	// A partition with uncommitted appends is not at its end, because the next fetch may have to wait for them.
	result.AtEnd = f.Offset >= upTo && (params.Follower != nil || result.HighWatermark >= log.EndOffset())
	return result, nil
}

// outOfRange returns the error code for a fetch whose offset or epoch is outside the log. A follower gets
// OFFSET_MOVED_TO_TIERED_STORAGE if remote segments precede the local log. It needs to know that when it restarts its
// log, and its own metadata may not show it yet.
func outOfRange(log *storage.Log, params *FetchParams) kafka.Errno {
	if params.Follower != nil && remotePart(log) {
		return kafka.OffsetMovedToTieredStorage
	}
	return kafka.OffsetOutOfRange
}

// readLocal reads from the local log. It returns storage.ErrNotLocal for offsets that the reader has to get from the
// bucket.
func (p *Partition) readLocal(log *storage.Log, params *FetchParams, req storage.ReadRequest) (
	read storage.ReadResult, err error,
) {
	read, err = p.readUnlessErased(log, req)
	if err != nil && params.Follower == nil && p.readsAround(req.Offset, err) {
		err = storage.ErrNotLocal
	}
	return read, err
}

// readLocal reads from log. While Run is running, it reads only from the page cache, and fails with vfs.ErrNotResident
// if the records are not cached. Otherwise it may block on the disk.
func (m *Manager) readLocal(log *storage.Log, req storage.ReadRequest) (storage.ReadResult, error) {
	if m.cold.isOpen() {
		return log.ReadResident(req)
	}
	return log.Read(req)
}

// divergence returns where the reader's last fetched epoch ends in log, and whether the reader has diverged from log.
// If the end of that epoch is unknown, ours.Epoch is kafka.NoLeaderEpoch.
func divergence(log *storage.Log, f *FetchPartition) (ours epochs.End, differs bool) {
	history, end := log.EpochsAndEnd()
	ours = history.EndOf(f.LastFetchedEpoch, end)
	if ours.Epoch == kafka.NoLeaderEpoch && f.Partition.Linked() {
		ours = history.ClosedEndOf(f.LastFetchedEpoch, end)
	}
	return ours, !ours.Covers(f.LastFetchedEpoch, f.Offset) && !breakage.NoEpochCheck
}
