package scan

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/table/source"
)

// Topic is what the spans of one topic share.
type Topic struct {
	Name string
	Log  source.Log
	// Window has the times of the selected records. Other timestamps do not count as event time.
	Window records.Window
	// NewMatch returns the selection for one goroutine.
	NewMatch func() (Match, error)
}

// Match reports whether a record is selected. Its error ends the read.
type Match func(*kgo.Record) (bool, error)

// Span is the offsets [Next, End) of a partition.
type Span struct {
	*Topic
	Partition int32
	Next, End int64
}

// Reader reads the records of a span, and advances the span's next offset.
type Reader struct {
	Span
	bytes    int // of the batches read
	iterator record.Iterator
	current  kgo.Record // the record being filtered; its bytes alias the source batch
	match    Match      // nil until the first batch
}

// Read visits the records of the batches up to an offset, with whether they are selected. If it meets offsets that the
// source has deleted, it skips and returns them.
func (r *Reader) Read(ctx context.Context, to int64, visit func(*kgo.Record, bool) error) (*source.GapError, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	wanted := source.Reading{Range: source.Range{Partition: r.Partition, From: r.Next, To: to}}
	err := r.Log.Read(ctx, wanted, func(batch record.Batch) error { return r.each(batch, visit) })
	if gap, deleted := errors.AsType[*source.GapError](err); deleted {
		gap.To = min(gap.To, r.End)
		r.Next = gap.To
		return gap, nil
	}
	if where.IsMismatch(err) { // it names the partition
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read partition %d of topic %s: %w", r.Partition, r.Name, err)
	}
	r.Next = max(r.Next, to)
	return nil, nil
}

func (r *Reader) each(batch record.Batch, visit func(*kgo.Record, bool) error) (err error) {
	r.bytes += len(batch)
	if r.match == nil {
		if r.match, err = r.NewMatch(); err != nil {
			return err
		}
	}
	it, current := &r.iterator, &r.current
	if err := it.Reset(batch); err != nil {
		return err
	}
	current.Topic, current.Partition, current.LeaderEpoch = r.Name, r.Partition, int32(batch.LeaderEpoch())
	current.ProducerID, current.ProducerEpoch = batch.ProducerID(), batch.ProducerEpoch()
	current.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{
		Codec: kgo.CompressionCodecType(batch.Codec()), TimestampType: int8(batch.TimestampType()),
		Transactional: batch.IsTransactional(),
	})
	for it.Next() && it.Offset() < r.End {
		if it.Offset() < r.Next {
			continue
		}
		selector.Load(current, it)
		selected, err := r.match(current)
		if err != nil {
			return err
		}
		r.Next = it.Offset() + 1
		if err := visit(current, selected); err != nil {
			return err
		}
	}
	return it.Err()
}
