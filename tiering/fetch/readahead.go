package fetch

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/manifest"
)

const (
	// objectsPerChunk limits read-ahead over tiny objects: each counts as at least 1/objectsPerChunk of a chunk.
	objectsPerChunk = 32
	// tailWindows is how far beyond the read-ahead window, in window lengths, manifest objects and segment tails are
	// prefetched. Read-ahead would otherwise stall for two round trips at each segment boundary.
	tailWindows = 2
	// windowGrowth is the factor by which the read-ahead window grows when a consumer has to wait for a download. Three
	// waits grow it from one chunk to maxWindow.
	windowGrowth = 4
	// unusedAfter is how long a prefetched chunk may stay unread before the read-ahead window shrinks.
	unusedAfter = 500 * time.Millisecond
	// congestedAfter is the download duration above which the network counts as saturated, so that more requests would
	// only delay each other.
	congestedAfter = 1500 * time.Millisecond
	// congestedWindow is a read-ahead window that is large enough to keep a saturated network busy.
	congestedWindow = 4 * maxChunkBytes
	// maxWindow is the default read-ahead budget that all streams share, although a stream's window is not cut below one
	// chunk. At two requests per chunk, it uses all of a store's request slots.
	maxWindow = 32 * maxChunkBytes
	// If a consumer still waits although its read-ahead window is at its limit and at least halvesFromWindow, its next
	// halvesFor chunks are each downloaded with two parallel requests. This applies only while downloads take less than
	// halvesBelow, because otherwise the network is the bottleneck.
	halvesFromWindow = 16 * maxChunkBytes
	halvesFor        = 64
	halvesBelow      = 250 * time.Millisecond
)

// readAhead is the per-stream state that determines how far to read ahead.
type readAhead struct {
	continues bool    // the next read continues the previous one
	missed    bool    // a read has needed a download since planAhead last ran
	reached   chunkID // the chunk at which the read-ahead window was last resized
	window    int64   // bytes to be read ahead
	halves    int     // how many more chunks to download with two requests each
}

func (a *readAhead) isSequential() bool { return a.continues || a.window > 0 }

// adapt resizes the read-ahead window when a stream enters a new chunk. The window stays between step, which is the
// size of a chunk, and most. It grows quickly while the consumer waits for downloads, and shrinks slowly while
// downloaded chunks wait for the consumer.
//
// For example, with chunks of 4 MiB and a limit of 128 MiB, the window opens at 4 MiB. A consumer that has to wait
// before each of the next three chunks grows it to 16, 64 and 128 MiB. If the last of these downloads took less than
// 250 ms, the next 64 chunks are downloaded in halves, because the window cannot grow further. If the consumer then
// slows down, each chunk that it enters more than 500 ms after its arrival shrinks the window: to 124 MiB, 120 MiB and
// so on. If it instead waits for downloads that take more than 1.5 s, the network is saturated, and the window moves
// towards 16 MiB: from 128 to 64, 32 and 16 MiB, or from 4 to 8 and 16 MiB.
func (a *readAhead) adapt(entered *chunk, now time.Time, step, most int64) {
	a.halves = max(a.halves-1, 0)
	took := entered.arrived.Sub(entered.started)
	congested := took > congestedAfter
	arrivedEarly := now.Sub(entered.arrived) > unusedAfter
	switch {
	case a.window == 0: // the window opens at step
	case a.missed && congested:
		a.window = max(a.window/2, min(2*a.window, congestedWindow))
	case a.missed:
		a.window *= windowGrowth
		atLimit := a.window >= most
		halvesHelp := most >= halvesFromWindow && took < halvesBelow
		if atLimit && halvesHelp {
			a.halves = halvesFor
		}
	case arrivedEarly:
		a.window -= step
	}
	a.window, a.reached = min(max(a.window, step), most), entered.id
}

// aheadPlan describes the data to prefetch for a stream. The zero value leaves the stream's previous plan in place.
type aheadPlan struct {
	next       cursor // the next batch, which is downloaded first and in full
	position   int64  // where the window starts in the same object
	bytes      int64  // the size of the read-ahead window
	chunkBytes int64
}

// planAhead returns what to read ahead for a stream whose response ended in the chunk last. For a sequential reader, it
// plans once per chunk. The read-ahead window opens only at a stream's second read, because a client that wants one
// record usually stops after the first. A consumer's streams divide its memory share equally. The caller must hold mu.
func (c *chunks) planAhead(s *stream, last *chunk, now time.Time) (p aheadPlan) {
	sequential := s.isSequential()
	defer func() { s.continues, s.missed = true, false }()
	limit := c.reader.options.ReadAheadBytes
	if limit < 0 {
		limit = maxWindow
	}
	disabled := limit == 0
	alreadyPlanned := s.reached == last.id
	// A stream that keeps its place in the download queue and holds a remainder chunk requests its next batch even after
	// its first read, before the remainder is evicted.
	continuesTurn := s.ticket != 0 && s.remainder != nil
	wantsMore := sequential || continuesTurn
	if disabled || alreadyPlanned || !wantsMore {
		return p
	}
	p = aheadPlan{next: s.next, position: last.end(), chunkBytes: maxChunkBytes}
	flowWindow := max(c.reader.options.ReadAheadBytes, maxWindow/int64(len(c.flows)))
	most := min(c.share(), flowWindow) / int64(s.flow.streams)
	if c.kindFor(s) == smallChunk {
		p.chunkBytes, most = minChunkBytes, most/minChunkBytes*minChunkBytes-minChunkBytes
	}
	if sequential {
		s.adapt(last, now, p.chunkBytes, min(max(most, p.chunkBytes), limit))
	}
	p.bytes, p.next.size = s.window, min(p.next.size, limit)
	return p
}

// windowOf lists the ranges to read ahead, across segment boundaries, followed by the segment tails to prefetch. It
// stops at a manifest object that is not loaded, because waiting could make it fall behind the consumer. The next
// window continues from there.
//
// For example, take a window of 16 MiB that starts 6 MiB before the end of a segment, with segments of 20 MiB. It
// covers those 6 MiB and the first 10 MiB of the next segment. Tails are prefetched for the segments that start less
// than 32 MiB (tailWindows) beyond the window. These are the two that start 10 and 30 MiB beyond it, and they get empty
// ranges.
func windowOf(ctx context.Context, tree *manifest.Tree, p aheadPlan) (window []extent) {
	in := p.next.remoteSegment
	rest := in.entry.DataBytes - p.position
	if size := min(rest, p.bytes); size > 0 {
		window = append(window, extent{in, p.position, size})
	}
	left := p.bytes - rest // negative once the window has ended
	tailDistance := tailWindows * p.bytes
	reachesNextSegment := left+tailDistance > 0
	isLastSegment := in.entry.EndOffset >= tree.End
	if !reachesNextSegment || isLastSegment {
		return window
	}
	for entry, err := range segmentsInMemory(ctx, tree, in.entry.EndOffset, math.MaxInt64) {
		if err != nil {
			break
		}
		if left > 0 || !isSmall(entry) {
			window = append(window, extent{segmentOf(tree, entry), 0, min(max(left, 0), entry.DataBytes)})
		}
		left -= max(entry.DataBytes, p.chunkBytes/objectsPerChunk)
		if left+tailDistance <= 0 {
			break
		}
	}
	return window
}

// readOn replaces the queued read-ahead of a stream. The downloads start when the current read ends.
func (c *chunks) readOn(s *stream, next cursor, window []extent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.flow == nil || s.next.offset != next.offset {
		return
	}
	if i := slices.IndexFunc(s.demands, (*demand).isAhead); i >= 0 {
		c.finish(s.demands[i], nil)
	}
	d := &demand{extent: next.extent, stream: s, window: window, inHalves: s.halves > 0}
	switch {
	case d.size > 0 && s.ticket != 0:
		c.enqueue(d, s.ticket)
	case d.size > 0 || d.moveOn(d.position):
		c.enqueue(d, aheadTickets+c.nextNumber())
	}
}

// dropReadAhead cancels a stream's read-ahead after a failed read, and lets other streams use its memory. Clients retry
// forever, so the stream would otherwise stay active and keep the memory.
func (c *chunks) dropReadAhead(s *stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(s.demands, (*demand).isAhead); i >= 0 {
		c.finish(s.demands[i], nil)
	}
	for _, k := range slices.Clone(s.chunks) {
		if k.ahead {
			c.retire(k)
		}
	}
	s.reached = chunkID{}
}

// moveOn points a read-ahead demand at the next chunk of its window. covered is the position up to which the current
// object is already loaded or loading. It returns false at the end of the window.
func (d *demand) moveOn(covered int64) bool {
	for ; len(d.window) > 0; d.window = d.window[1:] {
		next := d.window[0]
		if next.entry.UploadID != d.entry.UploadID {
			d.extent = extent{next.remoteSegment, 0, min(next.size, 1)}
			return true
		}
		if d.size > 0 && covered < next.end() {
			d.position, d.size = max(covered, next.position, d.end()), 1
			return d.position < next.end() || d.moveOn(d.position)
		}
	}
	return false
}
