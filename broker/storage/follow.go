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
		return l.EndOffset(), l.judgeAppend(err)
	}
	if flushNow {
		err = l.Flush()
	}
	return l.EndOffset(), err
}

// firstBeginsEarlier reports whether the log start of the leader lies within its first batch: an empty log, which was
// begun at that offset, has to begin with the batch.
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

// appendFetched reports whether the caller has to flush. No leadership begins meanwhile.
func (l *Log) appendFetched(epoch kafka.LeaderEpoch, records []byte) (flushNow bool, err error) {
	l.ruling <- struct{}{}
	defer func() { <-l.ruling }()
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

// takesFetched is the leader epoch of the newest record, or why nothing can be appended after a leader.
func (l *Log) takesFetched(epoch kafka.LeaderEpoch) (latest kafka.LeaderEpoch, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkFollowing(epoch); err != nil {
		return 0, err
	}
	return l.epochs.entries.Latest(), l.usable()
}

// checkFetched returns the whole and sound batches that records begin with, and what is wrong with the next one. They
// are to continue a log that ends at an offset and a leader epoch.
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
	case epoch > leader: // who has sent it follows another leader by now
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

// appendRun appends as many of the batches as go into one segment, with one write.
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
			marker, _ = endMarkerOf(batch) // it was read before
		}
		l.noteAppended(batch, newNote(batch), marker, now)
	}
	return len(run), nil
}

// runSize is how much goes into the active segment together: all up to the first batch before which it may have to be
// rolled.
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

// settleMaxTimestamp finds out which record has the largest timestamp of a segment that is written to, where only the
// batch is known: followers do not look into batches. It needs mu.
func (l *Log) settleMaxTimestamp(active *segment) {
	if !active.guessed {
		return
	}
	file, err := l.openForWriting(active)
	if err != nil {
		return // the last offset of the batch is near
	}
	active.findMaxTimestampOffset(file)
	l.unsaved.Store(true) // the last checkpoint may have the guess
	l.rest()
}

// HoldUploads sets whether uploads must wait, because committed records may yet be truncated.
func (l *Log) HoldUploads(held bool) { l.uploadsHeld.Store(held) }

// UploadsHeld returns what HoldUploads has set.
func (l *Log) UploadsHeld() bool { return l.uploadsHeld.Load() }
