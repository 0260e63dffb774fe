package search

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/query/where"
)

// A log can only be read forwards, so a newest-first page reads a series of offset ranges (windows), each of which ends
// where the previous one began.

const (
	// windowGrowth is the factor by which successive windows of a backward scan grow. At this rate, about ten reads cross
	// a gap of a billion offsets.
	windowGrowth = 8
	// maxWindowBytes is the number of bytes read after which a backward scan abandons a window for a smaller one. A window
	// that grew while crossing an offset gap can cover far too many of the records before the gap.
	maxWindowBytes = 4 * mostBytes
)

// window is the result of scanning one range of offsets for a newest-first page.
type window struct {
	span      Span
	matches   []match // the window's last matches, in offset order
	dropped   bool    // true if earlier matches were discarded to stay within Pager.most
	bytes     int64
	records   int64
	oldest    match // the first record, whether it matches or not
	gapIsOpen bool  // true if no record has followed the last match yet, so its gap is not known

	counts where.Counts // for the records after the last match
}

func (p *Pager) fillBackwards(ctx context.Context, l *lane) error {
	w := window{span: p.next(l)}
	for unread := w.span; unread.Start < unread.End; {
		if w.bytes > maxWindowBytes && unread.End-unread.Start > 1 {
			p.release(w.matches...)
			l.crowded = unread.Start
			unread.Start += (unread.End - unread.Start) / 2
			w = window{span: unread}
		}
		if err := p.readWindow(ctx, l, &w, &unread); err != nil {
			p.release(w.matches...)
			return err
		}
	}
	if w.gapIsOpen {
		last := &w.matches[len(w.matches)-1]
		last.gap = l.bound - last.offset - 1
	}
	l.left.End = max(w.span.Start, l.left.Start)
	p.counted = p.counted.Plus(w.counts)
	if w.dropped {
		w.matches[0].counts = w.matches[0].own // the records before it are scanned again
		w.oldest = w.matches[0]
		l.left.End = w.oldest.offset
	}
	if w.records > 0 {
		l.at, l.bound = -w.oldest.timestamp, w.oldest.offset
	}
	slices.Reverse(w.matches)
	l.waiting = w.matches
	l.window = min(w.span.End-w.span.Start, l.left.End/windowGrowth+1) * windowGrowth
	switch {
	case w.records > 0:
		l.window = min(l.window, int64(l.bytes)/l.offsetBytes+1)
	case l.crowded > 0 && l.crowded < l.left.End: // bisect: the offset gap starts between crowded and left.End
		l.window = min(l.window, (l.left.End-l.crowded)/2+1)
	}
	return nil
}

// readWindow fetches one chunk from the start of unread, adds its matches to w, and advances unread.
func (p *Pager) readWindow(ctx context.Context, l *lane, w *window, unread *Span) error {
	bytes := int64(l.bytes)
	if offsets := unread.End - unread.Start; l.offsetBytes > 0 && offsets < bytes {
		// Fetch little more than the window: the offsets after it were already scanned.
		bytes = min(mostBytes, offsets*l.offsetBytes*9/8)
	}
	asked := unread.Start
	chunk, err := p.read(ctx, l, unread, int(bytes))
	if err != nil {
		return err
	}
	if unread.Start > asked { // the start of the window and all earlier offsets were deleted
		l.left.Start = unread.Start
	}
	if first, _, err := record.Next(chunk.Batches); err == nil {
		l.offsetBytes = int64(len(first))/(int64(first.LastOffsetDelta())+1) + 1
		if w.bytes == 0 { // fetches return whole batches, so extend the window to the batch start
			unread.Start = max(l.left.Start, chunk.Start, min(unread.Start, first.BaseOffset()))
			w.span.Start = unread.Start
		}
	}
	w.bytes += int64(len(chunk.Batches))
	unread.Start, err = p.search.walk(&chunk, *unread, func(record *kgo.Record, matches bool) bool {
		p.see(w, record, matches)
		return true
	})
	return err
}

func (p *Pager) see(w *window, record *kgo.Record, matches bool) {
	w.records++
	if w.records == 1 {
		w.oldest = match{offset: record.Offset, timestamp: record.Timestamp.UnixMilli()}
	}
	if w.gapIsOpen {
		last := &w.matches[len(w.matches)-1]
		last.gap = record.Offset - last.offset - 1
	}
	own := p.evaluated()
	w.counts = w.counts.Plus(own)
	w.gapIsOpen = matches
	if !matches {
		return
	}
	if len(w.matches) == p.most {
		p.release(w.matches[0])
		w.matches[0].record = nil
		w.matches, w.dropped = w.matches[1:], true
	}
	kept := p.keep(record, 0)
	kept.counts, kept.own, w.counts = w.counts, own, where.Counts{}
	w.matches = append(w.matches, kept)
}
