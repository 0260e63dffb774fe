package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/export"
)

const (
	// readers is the number of partitions that are read concurrently. A reader of the bucket buffers up to 16 MiB.
	readers = 4
	// A chunk ends when it reaches any of these limits.
	chunkBytes, chunkRecords, chunkHeaders, chunkReadBytes = 256 << 10, 1024, 4096, 4 << 20
	// spareChunks limits the pool of reusable chunks to about what fits into the producer's buffer.
	spareChunks = 48
)

// chunk holds the selected records of a contiguous offset range of one source partition, ending before next. It can be
// reused once its records are all acknowledged.
type chunk struct {
	span    int // index into plan.Spans
	next    int64
	records []kgo.Record
	// Offsets that the source has deleted, which follow the chunk's records and end at next; nil if none.
	deleted *export.GapError

	data    []byte
	headers []kgo.RecordHeader
	size    int64 // total size of the records
	read    int   // bytes of source batches read
}

// scan reads the source records that the plan has not copied yet.
type scan struct {
	*job
	spare chan *chunk
}

// Run reads the source partitions concurrently and calls take for each chunk, in offset order within a partition. It
// calls tick after each chunk, and periodically while it waits for one.
func (s scan) Run(take func(*chunk) error, tick func() error) error {
	ctx, cancel := context.WithCancel(s.source.Ctx)
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(readers)
	chunks, spans := make(chan *chunk, readers), slices.Clone(s.plan.Spans)
	var all errgroup.Group
	all.Go(func() error {
		defer close(chunks)
		for i, one := range spans {
			reading.Go(func() error { return (&spanReader{scan: s, out: chunks, index: i, span: one}).read(ctx) })
		}
		return reading.Wait()
	})
	defer func() {
		cancel()
		_ = all.Wait() // Run is already returning this error, or an earlier one that takes precedence
	}()
	idle := time.NewTicker(transactionInterval / 4)
	defer idle.Stop()
	for {
		select {
		case c, more := <-chunks:
			if !more {
				return cmp.Or(context.Cause(s.source.Ctx), all.Wait())
			}
			if err := take(c); err != nil {
				return err
			}
		case <-idle.C:
		}
		if err := tick(); err != nil {
			return err
		}
	}
}

func (s scan) release(c *chunk) {
	clear(c.records) // do not keep large values alive from the pool
	clear(c.headers)
	select {
	case s.spare <- c:
	default:
	}
}

// spanReader reads the planned offset range of one source partition, and collects the selected records into chunks.
type spanReader struct {
	scan
	span
	index    int
	out      chan<- *chunk
	chunk    *chunk
	iterator record.Iterator
	current  kgo.Record // the record being filtered; its bytes alias the source batch
}

func (r *spanReader) read(ctx context.Context) error {
	for r.next < r.end {
		if err := ctx.Err(); err != nil {
			return err
		}
		r.begin()
		wanted := export.Reading{Range: export.Range{Partition: r.partition, From: r.next, To: r.end}}
		err := r.source.Read(ctx, wanted, func(batch record.Batch) error { return r.visit(ctx, batch) })
		switch gap, deleted := errors.AsType[*export.GapError](err); {
		case deleted:
			gap.To = min(gap.To, r.end)
			r.next, r.chunk.deleted = gap.To, gap
		case err != nil:
			return fmt.Errorf("read partition %d of topic %s: %w", r.partition, r.source.Topic, err)
		default:
			r.next = r.end
		}
		if err := r.send(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *spanReader) begin() {
	select {
	case r.chunk = <-r.spare:
	default:
		r.chunk = &chunk{data: []byte{}}
	}
	*r.chunk = chunk{span: r.index, records: r.chunk.records[:0], data: r.chunk.data[:0], headers: r.chunk.headers[:0]}
}

func (r *spanReader) send(ctx context.Context) error {
	r.chunk.next = r.next
	select {
	case r.out <- r.chunk:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *spanReader) visit(ctx context.Context, batch record.Batch) error {
	it, current := &r.iterator, &r.current
	if err := it.Reset(batch); err != nil {
		return err
	}
	r.chunk.read += len(batch)
	for it.Next() && it.Offset() < r.end {
		if it.Offset() < r.next {
			continue
		}
		current.Partition, current.Offset, current.Timestamp = r.partition, it.Offset(), time.UnixMilli(it.Timestamp())
		current.Key, current.Value, current.Headers = it.Record().Key, it.Record().Value, current.Headers[:0]
		for key, value := range it.Record().Headers() {
			current.Headers = append(current.Headers, kgo.RecordHeader{Key: string(key), Value: value})
		}
		switch selected, err := r.selects(ctx, current); {
		case err != nil:
			return fmt.Errorf("--decode: offset %d: %w", current.Offset, err)
		case selected:
			r.chunk.add(current)
		}
		if r.next = it.Offset() + 1; r.chunk.full() {
			if err := r.send(ctx); err != nil {
				return err
			}
			r.begin()
		}
	}
	return it.Err()
}

// selects reports whether a record matches the filters. With --decode, a key or value that has a schema is matched in
// its JSON form.
func (j *job) selects(ctx context.Context, stored *kgo.Record) (selected bool, err error) {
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
		err = cmp.Or(err, failure)
		return decoded.JSON
	}
	seen := *stored
	seen.Key = readable(stored.Key, schema.KeyHeader, j.filter.Key != nil || j.filter.ExactKey != nil)
	seen.Value = readable(stored.Value, schema.ValueHeader, j.filter.Value != nil)
	return j.filter.Matches(&seen), err
}

func (c *chunk) full() bool {
	return c.size >= chunkBytes || len(c.records) >= chunkRecords || len(c.headers) >= chunkHeaders ||
		c.read >= chunkReadBytes
}

// add appends a copy of a record.
func (c *chunk) add(from *kgo.Record) {
	first := len(c.headers)
	for _, header := range from.Headers {
		c.headers = append(c.headers, kgo.RecordHeader{Key: header.Key, Value: c.keep(header.Value)})
	}
	c.records = append(c.records, *from)
	added := &c.records[len(c.records)-1]
	added.Key, added.Value, added.Headers = c.keep(from.Key), c.keep(from.Value), c.headers[first:]
	c.size += records.Size(added)
}

// keep copies data into the chunk's buffer, preserving the difference between nil and empty. Large values are allocated
// separately, so that pooled chunks stay small.
func (c *chunk) keep(data []byte) []byte {
	if data == nil || len(data) > chunkBytes/4 {
		return slices.Clone(data)
	}
	// Start a new buffer without copying: earlier records still refer to the old one.
	if len(data) > cap(c.data)-len(c.data) {
		c.data = make([]byte, 0, min(4*(cap(c.data)+len(data)), chunkBytes+chunkBytes/4))
	}
	c.data = append(c.data, data...)
	return c.data[len(c.data)-len(data):]
}
