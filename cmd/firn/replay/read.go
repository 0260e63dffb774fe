package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
	"github.com/firnlog/firn/table/export"
)

// recordReader reads the records of a span, and advances the span's next offset.
type recordReader struct {
	*job
	span
	iterator record.Iterator
	current  kgo.Record // the record being filtered; its bytes alias the source batch

	evaluator *where.Evaluator // nil until --where is first needed
}

// read visits the batches up to an offset. If it meets offsets that the source has deleted, it skips and returns them.
func (r *recordReader) read(ctx context.Context, to int64, visit func(record.Batch) error) (*export.GapError, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err := r.source.Read(ctx, export.Reading{Range: export.Range{Partition: r.partition, From: r.next, To: to}}, visit)
	if gap, deleted := errors.AsType[*export.GapError](err); deleted {
		gap.To = min(gap.To, r.end)
		r.next = gap.To
		return gap, nil
	}
	if where.IsMismatch(err) { // it names the partition
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read partition %d of topic %s: %w", r.partition, r.source.Topic, err)
	}
	r.next = max(r.next, to)
	return nil, nil
}

// each visits the unread records of a batch, with whether the filters select them.
func (r *recordReader) each(ctx context.Context, batch record.Batch, visit func(*kgo.Record, bool) error) error {
	it, current := &r.iterator, &r.current
	if err := it.Reset(batch); err != nil {
		return err
	}
	for it.Next() && it.Offset() < r.end {
		if it.Offset() < r.next {
			continue
		}
		current.Partition, current.Offset, current.Timestamp = r.partition, it.Offset(), time.UnixMilli(it.Timestamp())
		current.Key, current.Value, current.Headers = it.Record().Key, it.Record().Value, current.Headers[:0]
		for key, value := range it.Record().Headers() {
			current.Headers = append(current.Headers, kgo.RecordHeader{Key: string(key), Value: value})
		}
		selected, err := r.selects(ctx, current)
		if err != nil {
			return fmt.Errorf("--decode: offset %d: %w", current.Offset, err)
		}
		if selected {
			if selected, err = r.matches(current); err != nil {
				return err
			}
		}
		r.next = it.Offset() + 1
		if err := visit(current, selected); err != nil {
			return err
		}
	}
	return it.Err()
}

// selects reports whether a record matches the filters. With --decode, a key or value that has a schema is matched in
// its JSON form.
func (j *job) selects(ctx context.Context, stored *kgo.Record) (selected bool, err error) {
	if j.plan.Copied.has(stored.Partition, stored.Offset, stored.Timestamp) {
		return false, nil
	}
	if j.decoder == nil || !j.filter.Window.Contains(stored.Timestamp.UnixMilli()) {
		return j.filter.Matches(stored), nil
	}
	readable := func(data []byte, header string, filtered bool) []byte {
		frame, framed := schema.Unframe(data, schema.Header(stored, header))
		if !framed || !filtered {
			return data
		}
		decoded, failure := j.decoder.Decode(ctx, frame)
		if other, found := frame.Instead(failure); found {
			decoded, failure = j.decoder.Decode(ctx, other)
		}
		// --where only implies decoding, and a binary key may look as if it had a schema id.
		if failure != nil && !j.decode && header == schema.KeyHeader && !errors.Is(failure, schema.ErrUnavailable) &&
			ctx.Err() == nil {
			return data
		}
		err = cmp.Or(err, failure)
		return decoded.JSON
	}
	seen := *stored
	seen.Key = readable(stored.Key, schema.KeyHeader, j.filter.Key != nil || j.filter.ExactKey != nil)
	seen.Value = readable(stored.Value, schema.ValueHeader, j.filter.Value != nil)
	return j.filter.Matches(&seen), err
}
