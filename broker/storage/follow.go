package storage

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// AppendFetched appends batches from the leader of an epoch, with their bytes, offsets and leader epochs unchanged, and
// updates the leader epochs and producer state. It ignores an incomplete last batch.
//
// Offsets may have gaps where the leader's log was compacted. A batch that is corrupt or out of order fails with
// CORRUPT_MESSAGE and its offset, after the preceding ones are appended. If the disk is nearly full, nothing is
// appended and the error is ErrNoSpace: the replica keeps its records, drops out of the ISR, and resumes when there is
// space. end is always the log end offset.
func (l *Log) AppendFetched(epoch kafka.LeaderEpoch, records []byte) (end int64, err error) {
	if baseOffset, found := l.firstBeginsEarlier(records); found {
		if err := l.StartAs(epoch, baseOffset); err != nil {
			return l.EndOffset(), err
		}
	}
	flushNow, err := l.appendFetched(epoch, records)
	if err != nil {
		return l.EndOffset(), l.handleAppendError(err)
	}
	if flushNow {
		err = l.Flush()
	}
	return l.EndOffset(), err
}

// firstBeginsEarlier reports whether the log is empty and starts inside the first fetched batch, as happens if the
// leader's log start offset is inside that batch. The log must then restart at the returned base offset.
func (l *Log) firstBeginsEarlier(records []byte) (baseOffset int64, found bool) {
	end := l.EndOffset()
	if l.localStart.Load() < end {
		return 0, false
	}
	first, _, err := record.Next(records)
	if err != nil || first.BaseOffset() < 0 || first.BaseOffset() >= end || first.LastOffset() < end {
		return 0, false
	}
	return first.BaseOffset(), first.VerifyCRC() == nil
}

// appendFetched appends the batches and reports whether the caller must flush. It blocks leadership changes
// meanwhile.
func (l *Log) appendFetched(epoch kafka.LeaderEpoch, records []byte) (flushNow bool, err error) {
	l.leadershipLock <- struct{}{}
	defer func() { <-l.leadershipLock }()
	latest, err := l.takesFetched(epoch)
	if err != nil {
		return false, err
	}
	sound, rejected := checkFetched(records, l.EndOffset(), latest, epoch)
	now := l.NowMs()
	if len(sound) > 0 {
		err = l.dir().checkReserve(len(sound), now)
	}
	for len(sound) > 0 && err == nil {
		var n int
		n, flushNow, err = l.appendRun(sound, now)
		sound = sound[n:]
	}
	if err = errors.Join(err, rejected); err != nil {
		err = fmt.Errorf("append records from the leader to %s: %w", l.topicPartition, err)
	}
	return flushNow, err
}

// takesFetched checks that the log can accept batches from the leader of epoch, and returns the latest leader epoch in
// the log.
func (l *Log) takesFetched(epoch kafka.LeaderEpoch) (latest kafka.LeaderEpoch, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkFollowing(epoch); err != nil {
		return 0, err
	}
	return l.epochs.entries.Latest(), l.usable()
}

// checkFetched returns the prefix of records that consists of complete, valid batches, and the error of the first
// invalid batch. end and latest are the log's end offset and latest leader epoch, and leader is the current leader's
// epoch.
func checkFetched(
	records []byte, end int64, latest, leader kafka.LeaderEpoch,
) (sound []byte, rejected error) {
	for rest := records; len(rest) > 0; {
		batch, next, err := record.Next(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			err = checkFetchedBatch(batch, end, latest, leader)
		}
		if err != nil {
			return sound, fmt.Errorf("batch at offset %d: %w", end, err)
		}
		end, latest, rest = batch.NextOffset(), batch.LeaderEpoch(), next
		sound = records[:len(records)-len(rest)]
	}
	return sound, nil
}

func checkFetchedBatch(batch record.Batch, end int64, latest, leader kafka.LeaderEpoch) error {
	switch epoch := batch.LeaderEpoch(); {
	case batch.BaseOffset() < end || batch.LastOffsetDelta() < 0:
		return fmt.Errorf("unexpected offsets [%d, %d): %w", batch.BaseOffset(), batch.NextOffset(), kafka.CorruptMessage)
	case epoch < latest:
		return fmt.Errorf("leader epoch %d after epoch %d: %w", epoch, latest, kafka.CorruptMessage)
	case epoch > leader: // the sender now follows a newer leader
		return fmt.Errorf("leader epoch %d is newer than the current leader epoch %d: %w",
			epoch, leader, kafka.UnknownLeaderEpoch)
	}
	if err := batch.VerifyCRC(); err != nil || !batch.IsControl() {
		return err
	}
	if len(batch) > maxControlBatch {
		return fmt.Errorf("invalid control batch of %d bytes: %w", len(batch), kafka.CorruptMessage)
	}
	_, err := endMarkerOf(batch)
	return err
}

// appendRun appends as many of the batches as fit in one segment, with a single write. It returns the number of bytes
// appended, and whether flush.messages requires a flush.
func (l *Log) appendRun(batches []byte, now int64) (size int, flushNow bool, err error) {
	l.mu.Lock()
	size, err = l.writeRun(batches, now)
	flushNow = l.unflushedMessages >= l.config.FlushMessages
	rolled := l.takeRolled()
	l.mu.Unlock()
	l.reportRolled(rolled)
	return size, flushNow, err
}

func (l *Log) writeRun(batches []byte, now int64) (size int, err error) {
	if err := l.usable(); err != nil {
		return 0, err
	}
	if err := l.rollBefore(newNote(batches), now); err != nil {
		return 0, err
	}
	run := batches[:l.runSize(batches, now)]
	if err := l.write(run); err != nil {
		return 0, err
	}
	for rest := run; len(rest) > 0; {
		batch := record.Batch(rest[:record.Batch(rest).Size()])
		rest = rest[len(batch):]
		var marker *record.EndMarker
		if batch.IsControl() {
			marker, _ = endMarkerOf(batch) // already validated
		}
		l.noteAppended(batch, newNote(batch), marker, now)
	}
	return len(run), nil
}

// runSize returns how many bytes of batches can be written to the active segment before it may have to roll.
func (l *Log) runSize(batches []byte, now int64) int {
	first := newNote(batches)
	pending := pendingRun{size: first.size, batches: 1, firstTimestamp: first.maxTimestamp}
	for pending.size < int64(len(batches)) {
		next := newNote(batches[pending.size:])
		if l.shouldRoll(pending, next, now) {
			break
		}
		pending.size += next.size
		pending.batches++
	}
	return int(pending.size)
}

// settleMaxTimestamp finds the exact offset of the record with the largest timestamp in the active segment, if so far
// only its batch is known. That happens on followers, which do not decode batches. The caller must hold mu.
func (l *Log) settleMaxTimestamp(active *segment) {
	if !active.guessed {
		return
	}
	file, err := l.openForWriting(active)
	if err != nil {
		return // keep the batch's last offset as an approximation
	}
	active.findMaxTimestampOffset(file)
	l.unsaved.Store(true) // saveCheckpoint may have saved the approximate offset
	l.releaseActiveFile()
}

// HoldUploads pauses or resumes the upload of the log's segments. Uploads must pause while committed records may still
// be truncated.
func (l *Log) HoldUploads(held bool) { l.uploadsHeld.Store(held) }

// UploadsHeld reports whether HoldUploads has paused uploads.
func (l *Log) UploadsHeld() bool { return l.uploadsHeld.Load() }
