package consume

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/bulk"
)

// bucketLoad is the state of a running bulk read.
type bucketLoad struct {
	source  *bucketSource
	reading *Reading
	marks   *bookmark
	target  io.Writer // the underlying writer of out
	out     *bufio.Writer
	gone    *bulk.GoneError // the error that caused the latest snapshot renewal
	deleted []error         // the offsets that were deleted before they were read
}

func newBucketLoad(source *bucketSource, reading *Reading, marks *bookmark, target io.Writer) *bucketLoad {
	return &bucketLoad{source: source, reading: reading, marks: marks, target: target,
		out: bufio.NewWriterSize(target, 1<<16)}
}

// errLimit stops the read when the record limit or the end of all ranges is reached.
var errLimit = errors.New("record limit reached")

// run prints the remaining records of the snapshot. If an unpinned object has been deleted, it continues with a newer
// snapshot.
func (l *bucketLoad) run(ctx context.Context) error {
	cli.LowerPriority(ctx)
	for !l.reading.Finished() {
		err := l.read(ctx)
		var gone *bulk.GoneError
		switch {
		case errors.Is(err, errLimit):
			return nil
		case err == nil:
			l.finish()
			return nil
		case !errors.As(err, &gone) || l.source.renew == nil:
			return err
		case l.gone != nil && l.gone.Partition == gone.Partition && l.gone.Next == gone.Next && l.gone.Key == gone.Key:
			return err // the renewed snapshot still lists the missing object
		}
		l.gone = gone
		if err := l.renew(ctx); err != nil {
			return errors.Join(gone, err)
		}
	}
	return nil
}

func (l *bucketLoad) topic() string { return l.source.snapshot.Topic }

// left returns the unread ranges, sorted by partition.
func (l *bucketLoad) left() []bulk.Range {
	var ranges []bulk.Range
	for partition, wanted := range l.reading.left[l.topic()] {
		ranges = append(ranges, bulk.Range{Partition: partition, From: wanted.Start, To: wanted.End})
	}
	slices.SortFunc(ranges, func(a, b bulk.Range) int { return int(a.Partition) - int(b.Partition) })
	return ranges
}

// uploaded returns the beginnings of the unread ranges that are read from the bucket.
func (l *bucketLoad) uploaded() []bulk.Range {
	if l.source.brokers == nil {
		return l.left()
	}
	var ranges []bulk.Range
	for _, held := range l.source.snapshot.Ranges() {
		wanted, unread := l.reading.left[l.topic()][held.Partition]
		if unread && held.From <= wanted.Start && wanted.Start < held.To {
			ranges = append(ranges, bulk.Range{Partition: held.Partition, From: wanted.Start, To: min(wanted.End, held.To)})
		}
	}
	return ranges
}

// readRest prints the remaining records from the brokers.
func (l *bucketLoad) readRest(connect func() (*cli.Session, error)) error {
	client, err := connect()
	if err != nil {
		return err
	}
	defer client.Close()
	spans := maps.Clone(l.reading.left[l.topic()])
	notePositions := func() {
		for partition, span := range spans {
			next := span.End
			if left, unread := l.reading.left[l.topic()][partition]; unread {
				next = left.Start
			}
			l.marks.note(partition, next)
		}
	}
	l.reading.flushed = func() error {
		notePositions()
		return l.marks.saveIfDue(l.target, time.Now())
	}
	err = l.reading.Consume(client, l.out)
	if l.out.Flush() == nil { // otherwise Consume has failed with the same error
		notePositions()
	}
	return err
}

// read reads the remaining ranges from the current snapshot.
func (l *bucketLoad) read(ctx context.Context) error {
	objects := bulk.NewReader(bulk.Options{Bucket: l.source.bucket, Snapshot: l.source.snapshot,
		ReadCommitted: l.reading.Isolation == cli.ReadCommitted, ControlBatches: true})
	var ranges []bulk.Range
	for _, r := range l.uploaded() {
		skips := l.reading.skips[kafka.TopicPartition{Topic: l.topic(), Partition: r.Partition}]
		for from, to := range skips.Rest(r.From, r.To) {
			ranges = append(ranges, bulk.Range{Partition: r.Partition, From: from, To: to})
		}
	}
	return reader.ReadBucket(ctx, objects, l.source.snapshot, ranges, func(fetched *kgo.FetchPartition, next int64) error {
		l.source.keepPin(ctx)
		return l.print(fetched, next)
	})
}

// print prints the records before the offset end, and updates the partition's position for --resume.
func (l *bucketLoad) print(fetched *kgo.FetchPartition, end int64) error {
	partition := fetched.Partition
	before, known := l.reading.left[l.topic()][partition]
	if !known {
		return nil
	}
	if err := l.reading.take(l.out, fetched, l.topic()); err != nil {
		if l.out.Flush() == nil { // the earlier records were written, so a resumed read starts at the record that failed
			l.marks.note(partition, l.reading.left[l.topic()][partition].Start)
		}
		return err
	}
	after, unread := l.reading.left[l.topic()][partition]
	if unread && l.reading.limit != 0 && end > after.Start {
		l.reading.advance(l.topic(), partition, end)
		after, unread = l.reading.left[l.topic()][partition]
	}
	if err := l.out.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	next := before.End
	if unread {
		next = after.Start
	}
	l.marks.note(partition, next)
	l.reading.progress.Tick(time.Now(), l.reading.describe)
	if err := l.marks.saveIfDue(l.target, time.Now()); err != nil {
		return err
	}
	if l.reading.Finished() {
		return errLimit
	}
	return nil
}

// finish marks the uploaded ranges as read after a successful bulk read. A range can remain if its last offsets hold
// no record.
func (l *bucketLoad) finish() {
	for _, r := range l.uploaded() {
		l.marks.note(r.Partition, r.To)
		l.reading.advance(l.topic(), r.Partition, r.To)
	}
}

// renew switches to a newer snapshot. It skips and notes the offsets that have been deleted in the meantime.
func (l *bucketLoad) renew(ctx context.Context) error {
	newer, err := l.source.renew(ctx)
	if err != nil {
		return err
	}
	if newer.TopicID != l.source.snapshot.TopicID {
		return fmt.Errorf("topic %s was deleted and recreated", newer.Topic)
	}
	l.source.snapshot = newer
	next := make(map[int32]int64)
	for _, r := range l.left() {
		next[r.Partition] = r.From
	}
	_, skipped := newer.RangesFrom(next)
	for _, r := range skipped {
		wanted := l.reading.left[l.topic()][r.Partition]
		l.deleted = append(l.deleted, errors.New(gone(l.topic(), r.Partition, r.From, min(r.To, wanted.End))))
		l.marks.note(r.Partition, min(r.To, wanted.End))
		l.reading.advance(l.topic(), r.Partition, r.To)
	}
	return nil
}

// advise adds instructions for resuming to an error about a missing or damaged object.
func (l *bucketLoad) advise(err error) error {
	var gone *bulk.GoneError
	var damaged *bulk.DamagedError
	isGone := errors.As(err, &gone)
	if !isGone && !errors.As(err, &damaged) {
		return err
	}
	why := ""
	if isGone && l.source.renew == nil {
		why = "; it was pinned, so the lease has expired, another program deleted it, or the broker uses another object store"
	}
	if l.marks.file != "" {
		return fmt.Errorf("%w%s; run the same command again to resume", err, why)
	}
	var left []string
	for _, r := range l.left() {
		left = append(left, fmt.Sprintf("-p %d -o %d:%d", r.Partition, r.From, r.To))
	}
	return fmt.Errorf("%w%s; remaining ranges: %s", err, why, strings.Join(left, ", "))
}
