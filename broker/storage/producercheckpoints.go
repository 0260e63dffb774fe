package storage

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// pendingStateOf returns the state to save once a newly sealed segment is flushed.
func (l *Log) pendingStateOf(s *segment, state *producerState, endOffset int64) pendingState {
	epochs := l.epochs
	if l.announcedEpochs != nil { // an epoch may start in an offset gap at the end of the segment
		epochs.entries = l.announcedEpochs
	}
	return pendingState{
		segment: s,
		producers: producerCheckpoint{
			Offset:     endOffset,
			Epoch:      epochs.entries.At(endOffset - 1),
			Snapshot:   AppendProducerSnapshot(nil, state.snapshot()),
			AppendedAt: state.appendTimes(),
		},
	}
}

// ProducerSnapshotAt returns the state of all producers at an offset, in the format of Kafka's .snapshot files. The
// offset must be the base offset of a local segment, or the log end offset.
func (l *Log) ProducerSnapshotAt(offset int64) ([]byte, error) {
	snapshot, err := l.producerSnapshotAt(offset)
	if err != nil {
		return nil, fmt.Errorf("producer state of %s at offset %d: %w", l.topicPartition, offset, err)
	}
	return snapshot, nil
}

// ReplayProducerSnapshot is like ProducerSnapshotAt, but accepts any local offset. For an offset inside a segment, it
// replays the preceding batches.
func (l *Log) ReplayProducerSnapshot(offset int64) ([]byte, error) {
	if snapshot, err := l.ProducerSnapshotAt(offset); !errors.Is(err, kafka.OffsetOutOfRange) {
		return snapshot, err
	}
	state, err := l.producersAt(offset)
	if err != nil {
		return nil, fmt.Errorf("producer state of %s at offset %d: %w", l.topicPartition, offset, err)
	}
	return AppendProducerSnapshot(nil, state.snapshot()), nil
}

func (l *Log) producerSnapshotAt(offset int64) ([]byte, error) {
	if snapshot := l.currentSnapshot(offset); snapshot != nil {
		return snapshot, nil
	}
	data, err := l.env.store.Get(l.keys.at(producerKind, offset))
	if err != nil {
		return nil, err
	}
	if data != nil {
		found, err := parseProducerCheckpoint(offset, data)
		return found.Snapshot, err
	}
	isBase := slices.ContainsFunc(l.reaches(), func(r reach) bool { return r.segment.baseOffset == offset })
	if !isBase {
		return nil, fmt.Errorf("no local segment starts or ends at that offset: %w", kafka.OffsetOutOfRange)
	}
	// No producer state is saved at this offset, so replay from the previous producer checkpoint.
	state, err := l.producersAt(offset)
	if err != nil {
		return nil, err
	}
	return AppendProducerSnapshot(nil, state.snapshot()), nil
}

// producersAt rebuilds the producer state at any local offset, from the preceding producer checkpoint and the batches
// after it.
func (l *Log) producersAt(offset int64) (*producerState, error) {
	state, err := l.restoreProducers(offset, l.NowMs())
	if err != nil {
		return nil, err
	}
	return state, replayProducers(l.reaches(), state, offset, l.NowMs())
}

// currentSnapshot returns the producer snapshot at offset if it is available in memory, and otherwise nil.
func (l *Log) currentSnapshot(offset int64) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset == l.endOffset.Load() {
		return AppendProducerSnapshot(nil, l.producers.snapshot())
	}
	for _, pending := range l.pendingStates {
		if pending.producers.Offset == offset && pending.producers.Snapshot != nil {
			return pending.producers.Snapshot
		}
	}
	return nil
}

// restoreProducers loads the newest valid producer checkpoint at or below endOffset. It ignores checkpoints below the
// first local segment, because the batches after them cannot be replayed. Without a usable checkpoint it returns empty
// state: all producers are unknown, and may continue with any sequence.
func (l *Log) restoreProducers(endOffset, now int64) (*producerState, error) {
	saved, err := l.savedProducers()
	if err != nil {
		return newProducerState(0, &l.env.expireMs), err
	}
	return l.restoreFrom(saved, endOffset, now), nil
}

func (l *Log) restoreFrom(saved []savedProducers, endOffset, now int64) *producerState {
	state := newProducerState(0, &l.env.expireMs)
	firstLocal := l.firstBase()
	for _, checkpoint := range slices.Backward(saved) {
		if !l.fits(checkpoint, endOffset) {
			continue
		}
		if checkpoint.offset < firstLocal {
			break
		}
		entries, appendedAt, err := l.loadProducerCheckpoint(checkpoint)
		if err == nil {
			state.restore(entries, checkpoint.offset, now)
			state.restoreAppendTimes(appendedAt)
			break
		}
		l.env.logger.Warn("ignoring unusable producer state checkpoint", "partition", l.topicPartition.String(),
			"offset", checkpoint.offset, "reason", err)
	}
	return state
}

func (l *Log) firstBase() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[0].baseOffset
}

// savedProducers lists the log's producer checkpoints in offset order.
func (l *Log) savedProducers() (saved []savedProducers, err error) {
	err = l.env.store.Scan(l.keys.kind(producerKind), func(key, value []byte) error {
		saved = append(saved, producersOf(key, value))
		return nil
	})
	return saved, err
}

// fits reports whether a producer checkpoint is valid for a log that ends at endOffset: it must be readable, must not
// be past the end, and must match the log's leader epoch at its offset. The epoch check is skipped if the checkpoint or
// the log lacks that epoch, as can happen after the log start offset has moved back.
func (l *Log) fits(checkpoint savedProducers, endOffset int64) bool {
	knownFrom := l.logStart.Load()
	if epochs := l.Epochs(); len(epochs) > 0 {
		knownFrom = max(knownFrom, epochs[0].StartOffset)
	}
	otherLineage := checkpoint.offset > knownFrom && checkpoint.epoch != kafka.NoLeaderEpoch &&
		checkpoint.epoch != l.EpochAt(checkpoint.offset-1)
	return !checkpoint.broken && checkpoint.offset <= endOffset && !otherLineage
}

// forgetProducersAbove deletes the producer checkpoints that are invalid for a log that ends at endOffset.
func (l *Log) forgetProducersAbove(endOffset int64) error {
	saved, err := l.savedProducers()
	if err != nil {
		return err
	}
	return l.forgetUnfitting(saved, endOffset)
}

func (l *Log) forgetUnfitting(saved []savedProducers, endOffset int64) (err error) {
	for _, checkpoint := range saved {
		if !l.fits(checkpoint, endOffset) {
			err = errors.Join(err, l.env.store.Delete(l.keys.at(producerKind, checkpoint.offset)))
		}
	}
	return err
}

func (l *Log) loadProducerCheckpoint(saved savedProducers) (entries []SnapshotEntry, appendedAt []int64, err error) {
	data := saved.value
	if data == nil {
		if data, err = l.env.store.Get(l.keys.at(producerKind, saved.offset)); err != nil {
			return nil, nil, err
		}
	}
	loaded, err := parseProducerCheckpoint(saved.offset, data)
	if err != nil {
		return nil, nil, err
	}
	entries, err = ParseProducerSnapshot(loaded.Snapshot)
	return entries, loaded.AppendedAt, err
}

// reach is a snapshot of a segment's readable range, for scanning it without Log.mu.
type reach struct {
	segment   *segment
	size      int64
	endOffset int64
	offsets   []byte // the offset index, if it is in memory
}

// reach returns the segment's readable range. The caller must hold Log.mu, unless the segment cannot change
// concurrently, as during recovery.
func (s *segment) reach() reach {
	r := reach{segment: s, size: s.state.Size, endOffset: s.state.EndOffset}
	if s.indexes != nil {
		r.offsets = s.indexes.offsets
	}
	return r
}

// reaches returns the readable range of each local segment, oldest first.
func (l *Log) reaches() []reach {
	l.mu.Lock()
	defer l.mu.Unlock()
	reaches := make([]reach, len(l.segments))
	for i, s := range l.segments {
		reaches[i] = s.reach()
	}
	return reaches
}

// replayProducers applies the batches from state.endOffset up to endOffset to the producer state.
func replayProducers(reaches []reach, state *producerState, endOffset, now int64) error {
	for _, r := range reaches {
		if err := r.replayProducers(state, endOffset, now, nil); err != nil {
			return err
		}
	}
	state.endOffset = endOffset
	return nil
}

// replayProducers applies the segment's batches to the producer state. Transactions that were aborted in it are
// handed to noteAborted, if that is not nil.
func (r reach) replayProducers(state *producerState, endOffset, now int64, noteAborted func(AbortedTransaction)) error {
	from := state.endOffset
	if endOffset <= from || r.endOffset <= from || r.segment.baseOffset >= endOffset {
		return nil
	}
	return r.walk(from, func(scan *batchScan, header record.Batch, marker *record.EndMarker) {
		switch {
		case header.BaseOffset() >= endOffset:
			scan.end = scan.position
		case header.BaseOffset() >= from:
			if aborted, found := state.update(header, marker, now); found && noteAborted != nil {
				noteAborted(aborted)
			}
		}
	})
}

// walk visits the segment's batch headers and transaction markers. It starts at the last index entry at or below offset
// if the index is in memory, and otherwise at the start of the segment. The visitor can stop early by lowering the
// scan's end.
func (r reach) walk(offset int64, visit func(*batchScan, record.Batch, *record.EndMarker)) error {
	env := r.segment.env
	file, err := env.files.acquire(&r.segment.data, r.segment)
	if err != nil {
		return err
	}
	defer r.segment.Release()
	entry, _ := findOffset(r.offsets, offset-r.segment.baseOffset)
	scan := env.bigScan()
	defer env.put(scan)
	scan.reset(file, int64(entry.position), r.size)
	for {
		header, position, err := scan.next()
		if err == io.EOF {
			return nil
		}
		var marker *record.EndMarker
		if err == nil {
			header, marker, err = scan.endMarker(header, position)
		}
		if err != nil {
			return fmt.Errorf("scan %s: %w", r.segment.path(logSuffix), err)
		}
		visit(scan, header, marker)
	}
}
