package replay

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/where"
	"github.com/firnlog/firn/table/source"
)

// recordReader reads the records of a span, and advances the span's next offset.
type recordReader struct {
	*job
	span
	iterator record.Iterator
	current  kgo.Record // the record being filtered; its bytes alias the source batch

	selector *selector.Selector // nil until the first batch
}

// read visits the batches up to an offset. If it meets offsets that the source has deleted, it skips and returns them.
func (r *recordReader) read(ctx context.Context, to int64, visit func(record.Batch) error) (*source.GapError, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err := r.source.Read(ctx, source.Reading{Range: source.Range{Partition: r.partition, From: r.next, To: to}}, visit)
	if gap, deleted := errors.AsType[*source.GapError](err); deleted {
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

// each visits the unread records of a batch, with whether they are selected.
func (r *recordReader) each(batch record.Batch, visit func(*kgo.Record, bool) error) (err error) {
	if r.selector == nil {
		if r.selector, err = r.newSelector(); err != nil {
			return err
		}
	}
	it, current := &r.iterator, &r.current
	if err := it.Reset(batch); err != nil {
		return err
	}
	for current.Partition = r.partition; it.Next() && it.Offset() < r.end; {
		if it.Offset() < r.next {
			continue
		}
		selector.Load(current, it)
		selected := !r.plan.Copied.has(r.partition, current.Offset, current.Timestamp)
		if selected {
			if selected, err = r.selector.Match(current); err != nil {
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
