package search

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
)

// Order is the sort direction of a page.
type Order int64

// The sort orders. Timestamps are multiplied by the Order's value before they are compared.
const (
	OldestFirst Order = 1
	NewestFirst Order = -1
)

const (
	// maxKeptBytes limits the memory of buffered matches. Records that do not fit are read again when they are
	// returned.
	maxKeptBytes = 16 << 20
	// maxWaiting limits the number of buffered matches over all partitions, but each partition's share is at least
	// minWaiting.
	maxWaiting, minWaiting = 50_000, 4
	// firstReads is the number of partitions that a Pager reads concurrently at the start, to hide the latency of other
	// brokers and the bucket.
	firstReads = 8
)

// Pager merges the matches of several partitions by timestamp, keeping offset order within each. It always advances the
// partition whose scan is furthest behind in time, so a partition without matches need not be scanned to its end before
// results are returned.
type Pager struct {
	// Evaluated, if set, returns the totals of the expression that Search.Match evaluates. See Counts.
	Evaluated func() where.Counts

	search *Search
	order  Order
	all    []*lane
	queue  queue
	most   int // maximum number of buffered matches in one lane
	kept   int64

	marked  where.Counts // the last result of Evaluated
	counted where.Counts // for the records that are not in Rest
}

// lane is the state of one partition in a Pager.
type lane struct {
	left    Span    // the offsets that are not scanned yet
	waiting []match // buffered matches, in page order
	// Merge key: timestamp of the next buffered match, or else of the last record read, multiplied by the Order.
	at    int64
	bound int64 // offset at which the records read so far end, in scan direction; the next Hit.Gap is measured from it
	bytes int   // size of the next fetch
	// window is the number of offsets that the next backward read covers. offsetBytes estimates the bytes per offset, from
	// the last fetch.
	window, offsetBytes int64
	// Offset at which a backward scan last abandoned a window that exceeded maxWindowBytes, or 0; it limits the size of
	// later windows.
	crowded int64
	first   *Chunk // the first chunk, prefetched by Pager.begin; nil once consumed
}

// match is a buffered matching record.
type match struct {
	offset, timestamp, gap int64
	record                 *kgo.Record // nil if keeping it would have exceeded maxKeptBytes
	// counts are for this record and those that follow it in page order, up to the next match. own is for it alone.
	counts, own where.Counts
}

// Page returns a Pager over the matches in spans. limit is the page size, which bounds how many matches it buffers per
// partition.
func (s *Search) Page(spans []Span, order Order, limit int) *Pager {
	p := &Pager{search: s, order: order, most: min(limit, max(minWaiting, maxWaiting/max(len(spans), 1)))}
	for _, span := range spans {
		if span.Start == span.End {
			continue
		}
		l := &lane{left: span, at: math.MinInt64, bound: span.Start, bytes: firstBytes, window: 1}
		if order == NewestFirst {
			l.bound = span.End
		}
		p.all = append(p.all, l)
	}
	return p
}

// Next returns the next match. found is false when there are no more. After an error, Rest returns the spans from which
// to resume.
func (p *Pager) Next(ctx context.Context) (hit Hit, found bool, err error) {
	if p.queue == nil {
		if err := p.begin(ctx); err != nil {
			return hit, false, err
		}
	}
	for !found && len(p.queue) > 0 {
		switch l := p.queue[0]; {
		case len(l.waiting) > 0:
			hit, found, err = p.take(ctx, l)
		case l.left.Start < l.left.End:
			err = p.fill(ctx, l)
		default:
			heap.Pop(&p.queue)
			continue
		}
		if err != nil {
			return Hit{}, false, err
		}
		heap.Fix(&p.queue, 0)
	}
	return hit, found, nil
}

// Rest returns the spans that are unscanned or have matches that were not returned yet.
func (p *Pager) Rest() []Span {
	var rest []Span
	for _, l := range p.all {
		span := l.left
		switch {
		case len(l.waiting) == 0:
		case p.order == OldestFirst:
			span.Start = l.waiting[0].offset - l.waiting[0].gap
		default:
			span.End = l.waiting[0].offset + 1 + l.waiting[0].gap
		}
		if span.Start < span.End {
			rest = append(rest, span)
		}
	}
	return rest
}

// Counts returns the part of Evaluated that is not for records in Rest. A Pager evaluates records beyond its page, and
// some twice, but the Counts of all pages cover each record once.
func (p *Pager) Counts() where.Counts {
	p.counted = p.counted.Plus(p.evaluated())
	return p.counted
}

// evaluated returns what the expression has counted since the previous call.
func (p *Pager) evaluated() where.Counts {
	if p.Evaluated == nil {
		return where.Counts{}
	}
	before := p.marked
	p.marked = p.Evaluated()
	return p.marked.Minus(before)
}

// begin reads a little of each partition, because merging needs a timestamp from each.
func (p *Pager) begin(ctx context.Context) error {
	for lanes := range slices.Chunk(p.all, firstReads) {
		var reads errgroup.Group
		for _, l := range lanes {
			reads.Go(func() error {
				l.first = &p.search.Log.Fetch(ctx, []Span{p.next(l)}, l.bytes, fetchWait)[0]
				return nil // after a failure, fill retries and reports the error
			})
		}
		_ = reads.Wait()
		for _, l := range lanes {
			if err := errors.Join(p.fill(ctx, l), p.search.pause(ctx)); err != nil {
				return err
			}
		}
	}
	p.queue = append(queue{}, p.all...)
	heap.Init(&p.queue)
	return nil
}

// next returns the span that the lane reads next.
func (p *Pager) next(l *lane) Span {
	span := l.left
	if p.order == NewestFirst {
		span.Start = max(span.Start, span.End-l.window)
	}
	return span
}

func (p *Pager) read(ctx context.Context, l *lane, span *Span, bytes int) (Chunk, error) {
	if first := l.first; first != nil {
		l.first = nil
		p.search.count(first)
		if first.hasBatch() {
			return *first, nil
		}
	}
	return p.search.read(ctx, span, bytes)
}

func (p *Pager) fill(ctx context.Context, l *lane) (err error) {
	p.Counts() // what the caller has evaluated in the returned matches does not belong to the next record
	before := l.left.End - l.left.Start
	if p.order == OldestFirst {
		err = p.fillForwards(ctx, l)
	} else {
		err = p.fillBackwards(ctx, l)
	}
	if p.search.trim(&l.left) > 0 { // skipped offsets do not count towards Hit.Gap
		l.bound, l.window = l.left.Start, 1
		if p.order == NewestFirst {
			l.bound = l.left.End
		}
	}
	p.search.progress.Offsets += before - (l.left.End - l.left.Start)
	l.bytes = min(2*l.bytes, mostBytes)
	if len(l.waiting) > 0 {
		l.at = l.waiting[0].timestamp * int64(p.order)
	}
	return err
}

func (p *Pager) fillForwards(ctx context.Context, l *lane) error {
	start := l.left.Start
	chunk, err := p.read(ctx, l, &l.left, l.bytes)
	if err != nil {
		return err
	}
	if l.left.Start > start { // deleted records do not count towards Hit.Gap
		l.bound = l.left.Start
	}
	l.left.Start, err = p.search.walk(&chunk, l.left, func(record *kgo.Record, matches bool) bool {
		counts, total := p.evaluated(), &p.counted
		if matches {
			if len(l.waiting) == p.most {
				return false
			}
			l.waiting = append(l.waiting, p.keep(record, record.Offset-l.bound))
		}
		if len(l.waiting) > 0 {
			total = &l.waiting[len(l.waiting)-1].counts
		}
		*total = total.Plus(counts)
		l.at, l.bound = record.Timestamp.UnixMilli(), record.Offset+1
		return true
	})
	return err
}

func (p *Pager) keep(record *kgo.Record, gap int64) match {
	kept := match{offset: record.Offset, timestamp: record.Timestamp.UnixMilli(), gap: gap}
	if size := weight(record); p.kept+size <= maxKeptBytes {
		kept.record = clone(record)
		p.kept += size
	}
	return kept
}

func (p *Pager) release(matches ...match) {
	for _, m := range matches {
		if m.record != nil {
			p.kept -= weight(m.record)
		}
	}
}

// weight estimates the memory of a copy of a record.
func weight(record *kgo.Record) int64 {
	const recordBytes, headerBytes = 160, 40
	return records.Size(record) + recordBytes + headerBytes*int64(len(record.Headers))
}

// take removes and returns the lane's first buffered match, reading the record again if it was not kept in memory.
// found is false if that record has since been deleted.
func (p *Pager) take(ctx context.Context, l *lane) (hit Hit, found bool, err error) {
	first := l.waiting[0]
	hit = Hit{Record: first.record, Gap: first.gap}
	if hit.Record == nil {
		if err = p.search.pause(ctx); err == nil {
			hit.Record, err = p.search.Record(ctx, l.left.Partition, first.offset)
		}
		if err != nil && !errors.Is(err, ErrNoRecord) {
			return hit, false, err
		}
	}
	p.release(first)
	p.counted = p.counted.Plus(first.counts)
	l.waiting[0].record = nil
	if l.waiting = l.waiting[1:]; len(l.waiting) > 0 {
		l.at = l.waiting[0].timestamp * int64(p.order)
	}
	if hit.Record == nil {
		return hit, false, nil
	}
	p.search.progress.Found++
	return hit, true, nil
}

// queue is a min-heap of lanes, ordered by the timestamp that each has reached (lane.at).
type queue []*lane

func (q queue) Len() int      { return len(q) }
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

// Less orders lanes by timestamp. On a tie, a lane with a buffered match comes first.
func (q queue) Less(i, j int) bool {
	a, b := q[i], q[j]
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(min(len(b.waiting), 1), min(len(a.waiting), 1)),
		cmp.Compare(a.left.Partition, b.left.Partition)) < 0
}

func (q *queue) Push(l any) { *q = append(*q, l.(*lane)) }

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
