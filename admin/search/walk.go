package search

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
)

const (
	// yieldBytes is how many bytes a scan processes before it offers to yield to live traffic. The slowest filter pattern
	// scans about that much in one time slice of background work.
	yieldBytes = 2 << 10
	// maxDecompressed limits the decompressed size of a batch. It exceeds Kafka's default maximum request size.
	maxDecompressed = 128 << 20
	// maxHeaders limits the headers of one record, because a decoded header can take twenty times its encoded size. A
	// batch of Kafka's default maximum size cannot hold this many.
	maxHeaders = 1 << 20
)

// walker holds reusable buffers, to avoid allocating for each scanned record.
type walker struct {
	records   record.Iterator
	current   kgo.Record
	committed record.ReadCommitted
	unyielded int
}

// visitor is called for each scanned record, and returns false to stop the scan. The record is valid only during the
// call.
type visitor func(record *kgo.Record, matches bool) bool

// walk visits the records of a chunk that are in span. It returns the offset at which to resume: that of the record
// where visit stopped, or else the end of the batches or of span, whichever comes first.
func (s *Search) walk(chunk *Chunk, span Span, visit visitor) (next int64, err error) {
	s.walker.committed.Reset(chunk.Aborted)
	next = span.Start
	for rest := chunk.Batches; len(rest) > 0 && next < span.End; {
		var batch record.Batch
		batch, rest, err = record.Next(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			var stopped bool
			if next, stopped, err = s.walkBatch(batch, Span{span.Partition, next, span.End}, visit); stopped {
				return next, nil
			}
		}
		if err != nil {
			return next, fmt.Errorf("partition %d at offset %d: %w", span.Partition, next, err)
		}
	}
	return next, nil
}

func (s *Search) walkBatch(batch record.Batch, span Span, visit visitor) (next int64, stopped bool, err error) {
	w := &s.walker
	if batch.BaseOffset() >= span.End {
		s.progress.sampleOffsets += span.End - span.Start // the span is an offset gap, which has no bytes
		return span.End, false, nil
	}
	w.records.MaxDecompressed = maxDecompressed
	if err := batch.VerifyCRC(); err != nil {
		return span.Start, false, err
	}
	if err := w.records.Reset(batch); err != nil {
		return span.Start, false, err
	}
	s.progress.sampleBytes += int64(len(batch))
	s.progress.sampleOffsets += batch.NextOffset() - min(batch.BaseOffset(), span.Start)
	w.begin(batch, span.Partition)
	shown := w.committed.Visible(batch) || s.Markers && batch.IsControl()
	for next = span.Start; w.records.Next() && w.records.Offset() < span.End; {
		if w.records.Offset() < span.Start {
			continue
		}
		if count := w.records.Record().HeaderCount(); count > maxHeaders {
			return w.records.Offset(), false, fmt.Errorf("the record has %d headers, but a search supports at most %d: start "+
				"after this record", count, maxHeaders)
		}
		current := &w.current
		selector.Load(current, &w.records)
		s.progress.At = w.records.Timestamp()
		const effort = 32 // fixed cost of a record, in bytes
		if w.unyielded += effort + len(current.Key) + len(current.Value); w.unyielded > yieldBytes {
			w.unyielded = 0
			s.Heavy.Yield()
		}
		matches := shown && (s.Match == nil || s.Match(current))
		if s.MatchErr != nil {
			return current.Offset, false, s.MatchErr
		}
		if !visit(current, matches) {
			return current.Offset, true, nil
		}
		next = current.Offset + 1
	}
	if err := w.records.Err(); err != nil {
		return next, false, err
	}
	return min(max(next, batch.NextOffset()), span.End), false, nil
}

// begin sets the fields of w.current that all records of the batch share.
func (w *walker) begin(batch record.Batch, partition int32) {
	w.current = kgo.Record{
		Partition: partition, LeaderEpoch: int32(batch.LeaderEpoch()), Headers: w.current.Headers,
		ProducerID: batch.ProducerID(), ProducerEpoch: batch.ProducerEpoch(),
		Attrs: kgo.NewRecordAttrs(kgo.RecordAttrsOpts{
			Codec: kgo.CompressionCodecType(batch.Codec()), TimestampType: int8(batch.TimestampType()),
			Transactional: batch.IsTransactional(), Control: batch.IsControl(),
		}),
	}
}

func clone(from *kgo.Record) *kgo.Record {
	to := *from
	to.Key, to.Value = bytes.Clone(from.Key), bytes.Clone(from.Value)
	to.Headers = slices.Clone(from.Headers)
	for i := range to.Headers {
		to.Headers[i].Value = bytes.Clone(to.Headers[i].Value)
	}
	return &to
}
