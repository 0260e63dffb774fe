package replay

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
)

const (
	// readers is the number of partitions that are read concurrently. A reader of the bucket buffers up to 16 MiB.
	readers = 4
	// spareChunks limits the pool of reusable chunks to about what fits into the producer's buffer.
	spareChunks = 48
)

// scan reads the source records that the plan has not copied yet.
type scan struct {
	*job
	spare   chan *chunk
	scratch *scratch // nil unless the partitions are merged
}

func (j *job) newScan(scratch *scratch) scan { return scan{j, make(chan *chunk, spareChunks), scratch} }

// Run reads the source partitions concurrently and calls take for each chunk, in offset order within a partition. It
// calls tick after each chunk, and periodically while it waits for one.
func (s scan) Run(take func(*chunk) error, tick func() error) error {
	ctx, cancel := context.WithCancel(s.source.Ctx)
	chunks, spans, read := make(chan *chunk, readers), slices.Clone(s.plan.Spans), s.unordered
	if s.scratch != nil {
		read = s.merged
	}
	var all errgroup.Group
	all.Go(func() error {
		defer close(chunks)
		return read(ctx, spans, chunks)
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

func (s scan) newChunk() (c *chunk) {
	select {
	case c = <-s.spare:
	default:
		c = &chunk{data: []byte{}}
	}
	*c = chunk{records: c.records[:0], origins: c.origins[:0], data: c.data[:0], headers: c.headers[:0]}
	return c
}

func (s scan) release(c *chunk) {
	clear(c.records) // do not keep large values alive from the pool
	clear(c.headers)
	select {
	case s.spare <- c:
	default:
	}
}

// unordered sends the records of the spans to out, a few spans at a time.
func (s scan) unordered(ctx context.Context, spans []span, out chan<- *chunk) error {
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(readers)
	for i, one := range spans {
		reading.Go(func() error { return s.copySpan(ctx, i, one, out) })
	}
	return reading.Wait()
}

func (s scan) copySpan(ctx context.Context, index int, one span, out chan<- *chunk) error {
	r := recordReader{job: s.job, span: one}
	var c *chunk
	send := func() error {
		c.span, c.next = index, r.next
		return c.sendTo(ctx, out)
	}
	add := func(current *kgo.Record, selected bool) error {
		if selected {
			c.add(current, index, atOnce)
		}
		if !c.full() {
			return nil
		}
		err := send()
		c = s.newChunk()
		return err
	}
	for r.next < r.end {
		c = s.newChunk()
		deleted, err := r.read(ctx, r.end, func(batch record.Batch) error {
			c.read += len(batch)
			return r.each(batch, add)
		})
		if err != nil {
			return err
		}
		c.deleted = deleted
		if err := send(); err != nil {
			return err
		}
	}
	return nil
}
