package scan

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/query/records"
)

const (
	// readers is the number of partitions that are read concurrently. A reader of the bucket buffers up to 16 MiB.
	readers = 4
	// spareChunks limits the pool of reusable chunks to about what fits into the producer's buffer.
	spareChunks  = 48
	tickInterval = 250 * time.Millisecond

	// DefaultLead is the usual lead for New.
	DefaultLead = 5 * time.Minute
	// MaxTimestampMs is the latest timestamp that kgo can produce, in the year 2262. It converts timestamps to int64
	// nanoseconds, which overflow beyond it.
	MaxTimestampMs = records.Unlimited / int64(time.Millisecond)
)

// Scan reads spans of partitions.
type Scan struct {
	scratch    *Scratch // nil unless the partitions are merged
	lead       time.Duration
	latestTime int64
	spare      chan *Chunk
}

// New returns a Scan, which merges the spans by time unless scratch is nil. A record counts as late if it is more than
// lead behind its partition. began is the start of the command.
func New(scratch *Scratch, lead time.Duration, began time.Time) *Scan {
	return &Scan{scratch, lead, LatestTime(began), make(chan *Chunk, spareChunks)}
}

// LatestTime returns the highest timestamp that a real event can have. Some producers write their local time as UTC.
func LatestTime(now time.Time) int64 { return now.Add(24 * time.Hour).UnixMilli() }

// Merges reports whether the records come in the order of time.
func (s *Scan) Merges() bool { return s.scratch != nil }

// Run reads the spans concurrently and calls take for each chunk, in offset order within a span. It calls tick after
// each chunk, and periodically while it waits for one.
func (s *Scan) Run(parent context.Context, spans []Span, take func(*Chunk) error, tick func() error) error {
	ctx, cancel := context.WithCancel(parent)
	chunks, read := make(chan *Chunk, readers), s.unordered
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
	idle := time.NewTicker(tickInterval)
	defer idle.Stop()
	for {
		select {
		case c, more := <-chunks:
			if !more {
				canceled := context.Cause(parent)
				waitErr := all.Wait()
				return cmp.Or(canceled, waitErr)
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

func (s *Scan) newChunk() (c *Chunk) {
	select {
	case c = <-s.spare:
	default:
		c = &Chunk{data: []byte{}}
	}
	*c = Chunk{Records: c.Records[:0], Origins: c.Origins[:0], data: c.data[:0], headers: c.headers[:0]}
	return c
}

// Release lets the scan reuse a chunk whose records are no longer needed.
func (s *Scan) Release(c *Chunk) {
	clear(c.Records) // do not keep large values alive from the pool
	clear(c.headers)
	select {
	case s.spare <- c:
	default:
	}
}

// unordered sends the records of the spans to out, a few spans at a time.
func (s *Scan) unordered(ctx context.Context, spans []Span, out chan<- *Chunk) error {
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(readers)
	for i, one := range spans {
		reading.Go(func() error { return s.copySpan(ctx, i, one, out) })
	}
	return reading.Wait()
}

func (s *Scan) copySpan(ctx context.Context, index int, one Span, out chan<- *Chunk) error {
	r := Reader{Span: one}
	var c *Chunk
	send := func() error {
		c.Span, c.Next = index, r.Next
		return c.sendTo(ctx, out)
	}
	add := func(current *kgo.Record, selected bool) error {
		if selected {
			c.add(current, index, AtOnce)
		}
		if !c.full() && r.bytes < chunkReadBytes {
			return nil
		}
		err := send()
		c, r.bytes = s.newChunk(), 0
		return err
	}
	for r.Next < r.End {
		c, r.bytes = s.newChunk(), 0
		deleted, err := r.Read(ctx, r.End, add)
		if err != nil {
			return err
		}
		c.Deleted = deleted
		if err := send(); err != nil {
			return err
		}
	}
	return nil
}
