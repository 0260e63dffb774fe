package rewrite

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// WasCommitted returns the outcome of an uploaded transaction whose marker is lost. It was committed unless an object
// lists it as aborted. Compaction removes that entry along with the records, so a transaction with no remaining records
// counts as aborted. That is safe for a replica that still has them: if they were committed, later records have
// replaced them.
func (r *Rewriter) WasCommitted(ctx context.Context, tp kafka.TopicIDPartition, t storage.OpenTransaction) (
	bool, error,
) {
	img := r.options.Metadata.Image()
	topic, found := img.TopicInfoByID(tp.ID)
	// Also called while a deleted topic's remaining records are uploaded.
	if deleted, isDeleted := img.Deleted(tp.ID); isDeleted {
		topic = deleted.Topic.TopicInfo()
	} else if !found {
		return false, kafka.UnknownTopicID
	}
	l := &Log{Rewriter: r, tp: tp, topic: topic}
	entries, err := l.segmentsFrom(ctx, t.FirstOffset)
	if err != nil {
		return false, err
	}
	if listed, err := l.listsAborted(ctx, entries, t); listed || err != nil {
		return false, err
	}
	for _, entry := range entries {
		if entry.BaseOffset > t.LastOffset {
			break
		}
		has, err := l.mayHaveRecords(ctx, entry, t)
		if has || isDamage(err) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

func isDamage(err error) bool { return errors.As(asDamage(0, err), new(*DamagedError)) }

// segmentsFrom lists the segments of the log that end above an offset.
func (l *Log) segmentsFrom(ctx context.Context, offset int64) (entries []command.SegmentEntry, err error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	tree, err := l.options.Manifests.Read(l.topic, l.tp)
	if err != nil {
		return nil, err
	}
	for entry, err := range tree.ScanSegments(ctx, max(offset, tree.Start), tree.End) {
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// listsAborted reports whether one of the given objects lists a transaction as aborted. It starts with the newest.
func (l *Log) listsAborted(ctx context.Context, entries []command.SegmentEntry, t storage.OpenTransaction) (
	bool, error,
) {
	entries, newest := slices.Clone(entries), true
	slices.Reverse(entries)
	for tail, err := range l.tails(ctx, entries, command.HasAbortedTransactions) {
		// Skip an older object that is damaged: the newest one also records the outcome, and a permanent loss must not block
		// the partition.
		if err != nil && (newest || !isDamage(err)) {
			return false, err
		}
		if slices.ContainsFunc(abortedIn(tail), func(a segment.AbortedTransaction) bool {
			return a.ProducerID == t.ProducerID && a.FirstOffset <= t.LastOffset && a.LastOffset >= t.FirstOffset
		}) {
			return true, nil
		}
		newest = false
	}
	return false, nil
}

// mayHaveRecords reports whether an object contains a record of transaction t, or may have lost one to corruption. It
// reads only the tail if the object's range is known to include such a record and has no offset gaps.
func (l *Log) mayHaveRecords(ctx context.Context, entry command.SegmentEntry, t storage.OpenTransaction) (bool, error) {
	tail, err := l.tail(ctx, entry)
	if err != nil {
		return false, err
	}
	covers := t.IsUploaded(storage.RemoteRange{StartOffset: entry.BaseOffset, EndOffset: entry.EndOffset})
	if _, lost := tail.FirstLost(t.FirstOffset, t.LastOffset+1); lost ||
		covers && tail.RecordCount == entry.EndOffset-entry.BaseOffset {
		return true, nil
	}
	object, position := l.stored(entry), tail.Position(max(t.FirstOffset, entry.BaseOffset))
	object.tail = tail
	source, err := l.sourceAt(ctx, object, position, ScanBytes)
	if err != nil {
		return false, err
	}
	defer source.Close()
	for {
		switch batch, err := source.nextBatch(); {
		case err == io.EOF, err == nil && batch.BaseOffset() > t.LastOffset:
			return false, nil
		case err != nil:
			return false, err
		case batch.LastOffset() < t.FirstOffset:
		case batch.ProducerID() == t.ProducerID && hasTransactionalRecords(batch):
			return true, nil
		}
	}
}
