package storage

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// AppendOptions are the parameters of a leader's append.
type AppendOptions struct {
	LeaderEpoch kafka.LeaderEpoch
	AppendedAt  int64 // the broker's clock, ms since 1970
	Origin      Origin
	// Guard is the result of BeginVerification, for a batch that may start a transaction.
	Guard VerificationGuard
	// TransactionVersion is the transaction.version that a marker was written under.
	TransactionVersion int8
	// UseReserve allows the append even if the disk is down to its reserved free space. It is for transaction markers that
	// the broker writes on its own to end transactions that were left open, for example so that a deleted log can be
	// uploaded and removed.
	UseReserve bool
	// Ceiling is the lowest base offset for the batch. If it is above the log end offset, the offsets between are
	// skipped.
	Ceiling int64
}

// AppendInfo is the result of an append.
type AppendInfo struct {
	BaseOffset int64
	LastOffset int64
	EndOffset  int64 // LastOffset+1: the high watermark that commits the batch
	Duplicate  bool  // the batch had been appended before, at these offsets; nothing was written
	// LogAppendTime is the batch's timestamp under message.timestamp.type=LogAppendTime, and −1 under CreateTime. For a
	// duplicate it is the original's largest timestamp under either type, as in Kafka.
	LogAppendTime  int64
	LogStartOffset int64
}

// maxUnflushedBytes is the amount of unflushed data that triggers a flush under FlushGroup. It limits what a crash
// can lose with acks=0 and acks=1. Larger flushes gain little throughput.
const maxUnflushedBytes = 1 << 20

// Append writes one validated batch at the end of the log, as the leader. It sets the base offset and leader epoch in
// place; the checksum covers neither. If an idempotent producer retries one of its last five batches, Append writes
// nothing and returns the original offsets.
func (l *Log) Append(batch record.Batch, summary record.Summary, opts AppendOptions) (AppendInfo, error) {
	skips := opts.Ceiling > l.endOffset.Load()
	if skips {
		if err := l.announceGap(opts); err != nil {
			return AppendInfo{}, err
		}
	}
	info, flushNow, err := l.tryAppend(batch, summary, opts)
	for left := (shortageRetry{}); err != nil && left.wait(err); {
		info, flushNow, err = l.tryAppend(batch, summary, opts)
	}
	if err != nil {
		return info, l.handleAppendError(err)
	}
	if flushNow || skips { // flush after skipping offsets too, because the gap must be durable; see saveGaps
		err = l.Flush() // as in Kafka, flush.messages makes the producer wait
	}
	return info, err
}

func (l *Log) tryAppend(batch record.Batch, summary record.Summary, opts AppendOptions) (
	info AppendInfo, flushNow bool, err error,
) {
	l.mu.Lock()
	info, err = l.append(batch, summary, opts)
	flushNow = err == nil && !info.Duplicate && l.unflushedMessages >= l.config.FlushMessages
	rolled := l.takeRolled()
	l.mu.Unlock()
	l.reportRolled(rolled)
	return info, flushNow, err
}

func (l *Log) append(batch record.Batch, summary record.Summary, opts AppendOptions) (AppendInfo, error) {
	if err := l.writable(opts); err != nil {
		return AppendInfo{}, err
	}
	verdict, err := l.checkProducer(batch, opts)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.topicPartition, err)
	}
	if verdict.duplicate {
		return l.duplicate(verdict.known), nil
	}
	if err := l.dir().checkReserve(len(batch), opts.AppendedAt); err != nil && !opts.UseReserve {
		return AppendInfo{}, fmt.Errorf("append to %s: %w", l.topicPartition, err)
	}
	end := l.endOffset.Load()
	batch.SetBaseOffset(max(end, opts.Ceiling))
	batch.SetLeaderEpoch(opts.LeaderEpoch)
	note := newNote(batch)
	note.maxTimestampOffset, note.guessed = note.baseOffset+int64(summary.MaxTimestampOffsetDelta), false
	if summary.MinTimestamp.Known {
		note.minTimestamp = summary.MinTimestamp
	}
	if err := l.rollBefore(note, opts.AppendedAt); err != nil {
		return AppendInfo{}, err
	}
	if err := l.write(batch); err != nil {
		return AppendInfo{}, err
	}
	if opts.Ceiling > end {
		l.gap = gap{start: end, end: opts.Ceiling}
	}
	l.noteAppended(batch, note, verdict.marker, opts.AppendedAt)
	return AppendInfo{
		BaseOffset:     batch.BaseOffset(),
		LastOffset:     batch.LastOffset(),
		EndOffset:      batch.NextOffset(),
		LogAppendTime:  logAppendTime(batch),
		LogStartOffset: l.logStart.Load(),
	}, nil
}

// verdict is the result of checkProducer for an accepted batch.
type verdict struct {
	known     producedBatch // the original batch, if duplicate is set
	duplicate bool
	marker    *record.EndMarker // nil unless the batch ends a transaction
}

// checkProducer validates a batch against the state of its producer, and detects duplicates.
func (l *Log) checkProducer(batch record.Batch, opts AppendOptions) (v verdict, err error) {
	switch {
	case !batch.HasProducerID():
	case batch.IsControl():
		if v.marker, err = endMarkerOf(batch); err == nil && v.marker != nil {
			err = l.producers.checkMarker(batch, *v.marker, opts.TransactionVersion)
		}
	default:
		v.known, v.duplicate, err = l.producers.check(batch, opts)
	}
	return v, err
}

func (l *Log) writable(opts AppendOptions) error {
	if err := l.usable(); err != nil {
		return err
	}
	return l.checkLeading(opts.LeaderEpoch)
}

// usable returns an error if the log cannot accept appends now. l.mu must be held.
func (l *Log) usable() error {
	if err := l.Err(); err != nil {
		return err
	}
	if l.closed {
		return fmt.Errorf("append to %s: the log is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	return l.checkRecalled()
}

// checkRecalled returns a retriable error while the log is waiting for its producer state to be read from the bucket.
// l.mu need not be held.
func (l *Log) checkRecalled() error {
	if l.needsRemoteState.Load() {
		return fmt.Errorf("append to %s: waiting for the producer state before offset %d from the object store: %w",
			l.topicPartition, l.endOffset.Load(), kafka.NotEnoughReplicas) // every client retries this code
	}
	return nil
}

func (l *Log) duplicate(known producedBatch) AppendInfo {
	return AppendInfo{
		BaseOffset:     known.baseOffset(),
		LastOffset:     known.lastOffset,
		EndOffset:      known.lastOffset + 1,
		Duplicate:      true,
		LogAppendTime:  known.timestamp,
		LogStartOffset: l.logStart.Load(),
	}
}

func logAppendTime(batch record.Batch) int64 {
	if batch.TimestampType() == record.LogAppendTime {
		return batch.MaxTimestamp()
	}
	return record.NoTimestamp
}

// write appends batches to the active segment in one write. After a short or failed write it truncates the file to
// its previous size. The log goes offline if that fails too, because the file's end is then unknown, or if the
// segment starts above the log end offset, because the next batch might have a lower offset than the segment.
func (l *Log) write(batches []byte) error {
	active := l.active()
	file, err := l.openForWriting(active)
	if err != nil {
		return storageError(fmt.Sprintf("append to %s", l.topicPartition), err)
	}
	n, err := file.WriteAt(batches, active.state.Size)
	if err == nil && n == len(batches) {
		active.trust(active.state.Size, active.state.Size+int64(n))
		return nil
	}
	if err == nil {
		err = io.ErrShortWrite
	}
	if cutErr := file.Truncate(active.state.Size); cutErr != nil || active.baseOffset > l.endOffset.Load() {
		return l.fail(errors.Join(err, cutErr))
	}
	return storageError(fmt.Sprintf("append to %s", l.topicPartition), err)
}

// noteAppended updates the indexes, leader epochs, producer state and offsets after a batch has been written.
func (l *Log) noteAppended(batch record.Batch, note noted, marker *record.EndMarker, appendedAt int64) {
	active := l.active()
	if active.state.Size == 0 {
		active.state.FirstAppendedAt = appendedAt
	}
	active.state.LastAppendedAt = max(appendedAt, active.state.LastAppendedAt)
	l.newest = newestBatch{active, placeOf(batch, active.state.Size)}
	if !active.fresh.holds(active.state.Size, appendedAt) {
		active.fresh = freshBytes{from: active.state.Size, since: appendedAt}
	}
	active.note(note)
	l.noteEpoch(batch.LeaderEpoch(), batch.BaseOffset())
	if aborted, found := l.producers.update(batch, marker, appendedAt); found {
		active.noteAborted(aborted)
	}
	if batch.IsTransactional() {
		l.publishStableBound(l.highWatermark.Load())
	}
	l.size.Add(int64(len(batch)))
	l.endOffset.Store(batch.NextOffset())
	l.unflushedMessages += int64(batch.Count())
	if l.unflushedBytes == 0 {
		l.unflushedSince = time.Now()
	}
	l.unflushedBytes += int64(len(batch))
	l.scheduleFlush()
}

// noteEpoch records the leader epoch of an appended batch. The epoch file is updated when the segment is sealed.
// Until then, startup takes the epoch from the state database after a clean shutdown, and otherwise from its scan of
// the active segment.
func (l *Log) noteEpoch(epoch kafka.LeaderEpoch, baseOffset int64) {
	if l.epochs.assign(epoch, baseOffset) || l.epochs.assigned {
		l.epochs.assigned, l.gap.announced = false, false
		l.epochsStale = min(l.epochsStale, baseOffset)
	}
}
