package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/segment"
)

// errNotSaved means that the segment is flushed, but its producer state is still being written to the state database.
var errNotSaved = errors.New("the producer state at the end of the segment is not saved yet")

// notSavedWait is the delay before a retry after errNotSaved.
const notSavedWait = 20 * time.Millisecond

// damagedError reports a corrupt local segment. Retrying the same job does not help; the next call of Task.plan decides
// how to handle the segment.
type damagedError struct{ err error }

func (e *damagedError) Error() string { return e.err.Error() }
func (e *damagedError) Unwrap() error { return e.err }

// isLasting reports whether err is permanent for an upload job, so that the job must be planned again instead of
// retried.
func isLasting(err error) bool {
	var damaged *damagedError
	return errors.As(err, &damaged) || errors.Is(err, errMoved) || errors.Is(err, errRewritten)
}

// build turns a job's local segment into an object for upload: it verifies the data, adds the tail and, if applicable,
// packs it. The caller must release the result.
func (t *Task) build(ctx context.Context, log *storage.Log, job Job, id kafka.UUID) (source, error) {
	if log.FlushedOffset() < job.EndOffset { // with the flush policy "os", a sealed segment may not be flushed yet
		if err := log.Flush(); err != nil {
			return source{}, err
		}
	}
	tail, err := t.tail(log, job, id)
	if err != nil {
		return source{}, err
	}
	open, assemble := log.SegmentFiles, seal
	if job.Corrupt {
		open = func(base int64) (storage.SegmentFiles, error) { return t.openCorrupt(log, base) }
		assemble = t.salvage
	}
	files, err := open(job.SegmentBase)
	if errors.Is(err, kafka.OffsetOutOfRange) { // retention or the log cleaner has removed the segment
		return source{}, t.overtaken(log, job, err)
	}
	if corrupt := new(*storage.CorruptError); errors.As(err, corrupt) { // a reader found corruption after planning
		return source{}, &damagedError{err}
	}
	if err != nil {
		return source{}, err
	}
	if files.EndOffset != job.EndOffset {
		files.Data.Release()
		return source{}, errRewritten
	}
	tail.CompactedEnd = t.compactedEnd(log, job) // read this after opening the files, so that no compaction is missed
	object, err := assemble(ctx, files, tail)
	if segment.IsCorrupt(err) && !job.Corrupt {
		// Try again without the indexes. If that succeeds, only the indexes were wrong. Lookups without them are slower, but
		// correct.
		t.logger().Warn("segment indexes do not match the segment", "segment", job.SegmentBase, "err", err)
		object, err = seal(ctx, storage.SegmentFiles{Data: files.Data}, tail)
	}
	if err != nil {
		files.Data.Release()
		return source{}, t.markIfCorrupt(log, job, err)
	}
	return t.prepare(ctx, log, source{object: object, release: files.Data.Release}, job), nil
}

// markIfCorrupt marks the local segment as damaged if err reports corruption, so that it is neither served nor uploaded
// as is.
func (t *Task) markIfCorrupt(log *storage.Log, job Job, err error) error {
	var corrupt *segment.CorruptError
	if !errors.As(err, &corrupt) {
		return err
	}
	log.MarkDamaged(job.SegmentBase, &storage.CorruptError{
		File: fmt.Sprintf("segment %d of %s", job.SegmentBase, t.partition.Name), Position: corrupt.Position, Err: err,
	})
	return &damagedError{err}
}

// overtaken wraps err for a segment that has disappeared since its upload was planned: with errRewritten if compaction
// replaced it, or with errMoved if it was deleted from the start of the log.
func (t *Task) overtaken(log *storage.Log, job Job, err error) error {
	segments := log.Segments()
	if len(segments) > 0 && segments[0].BaseOffset <= job.SegmentBase {
		return fmt.Errorf("%w: %w", errRewritten, err)
	}
	return fmt.Errorf("%w: %w", errMoved, err)
}

// tail builds the object's tail from the log's state. It must be called before the segment is opened, because the log
// cleaner may run between the two steps, and it forgets an aborted transaction once it has removed its records. In this
// order the tail can only list too many transactions, which is harmless.
func (t *Task) tail(log *storage.Log, job Job, id kafka.UUID) (segment.Tail, error) {
	snapshot, err := log.ProducerSnapshotAt(job.EndOffset)
	if errors.Is(err, kafka.OffsetOutOfRange) {
		if !isThere(log.Segments(), job) {
			return segment.Tail{}, t.overtaken(log, job, err)
		}
		return segment.Tail{}, fmt.Errorf("%w: %w", errNotSaved, err)
	}
	if err != nil {
		return segment.Tail{}, err
	}
	aborted, err := log.AbortedTransactions(job.BaseOffset, job.EndOffset)
	if err != nil {
		return segment.Tail{}, err
	}
	slices.SortFunc(aborted, func(a, b storage.AbortedTransaction) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
	tail := segment.Tail{
		ClusterID:       t.options.ClusterID,
		Partition:       t.partition.ID,
		Topic:           t.partition.Name.Topic,
		BaseOffset:      job.BaseOffset,
		EndOffset:       job.EndOffset,
		LeaderEpoch:     t.partition.Epoch,
		UploadID:        id,
		LogStartOffset:  min(log.LogStartOffset(), job.BaseOffset),
		IndexBaseOffset: job.SegmentBase,
		FirstAppendedAt: job.Appended.First,
		LastAppendedAt:  job.Appended.Last,

		ProducerSnapshot: snapshot,
		WantsTimeBounds:  true,
	}
	for _, transaction := range aborted { // in the order of their markers, as in Kafka's file
		tail.AbortedTransactions = append(tail.AbortedTransactions, segment.AbortedTransaction(transaction))
	}
	for _, entry := range log.Epochs() {
		if entry.StartOffset < job.EndOffset {
			tail.LeaderEpochs = append(tail.LeaderEpochs, entry)
		}
	}
	return tail, nil
}

// isThere reports whether segments still contains the job's segment, with the same base and end offsets.
func isThere(segments []storage.SegmentInfo, job Job) bool {
	return slices.ContainsFunc(segments, func(s storage.SegmentInfo) bool {
		return s.BaseOffset == job.SegmentBase && s.EndOffset == job.EndOffset
	})
}

// seal builds a segment object from the batches of a local segment that overlap the tail's offset range.
func seal(ctx context.Context, files storage.SegmentFiles, tail segment.Tail) (*segment.Object, error) {
	data := files.Data
	tail.OffsetIndex, tail.TimeIndex = files.OffsetIndex, files.TimeIndex
	if tail.BaseOffset > tail.IndexBaseOffset {
		cut, relative, err := findCut(data, &tail)
		if err != nil {
			return nil, err
		}
		data = data.Slice(cut, data.Size()-cut)
		tail.OffsetIndex, tail.TimeIndex = segment.CutIndexes(tail.OffsetIndex, tail.TimeIndex, cut, relative)
	} else {
		tail.TimeBounds.Min = files.MinTimestamp
	}
	tail.DataBytes = data.Size()
	return segment.New(ctx, data, tail)
}

// findCut finds the first batch that ends after tail.BaseOffset, and returns its byte position and its base offset
// relative to the segment's. The batch may start below tail.BaseOffset, because the log start offset can fall inside a
// batch.
func findCut(data vfs.Region, tail *segment.Tail) (position int64, relative int32, err error) {
	header := make(record.Batch, record.HeaderSize)
	for position = tail.Position(tail.BaseOffset); position < data.Size(); position += int64(header.Size()) {
		if _, err := io.ReadFull(io.NewSectionReader(data, position, data.Size()-position), header); err != nil {
			return 0, 0, &segment.CorruptError{Position: position, Err: err}
		}
		if _, err := record.SizeOf(header); err != nil {
			return 0, 0, &segment.CorruptError{Position: position, Err: err}
		}
		if header.NextOffset() > tail.BaseOffset {
			return position, int32(header.BaseOffset() - tail.IndexBaseOffset), nil
		}
	}
	return data.Size(), math.MaxInt32, nil // the range has no batches
}
