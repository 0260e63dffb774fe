package fetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/segment"
)

// errAbandoned ends a read without records: no fetch is waiting for it any more, its records do not fit in the fetch
// response, or Reader.Drop has canceled its download.
var errAbandoned = errors.New("the fetch does not take the records")

// extent is a byte range of a remote segment's data. In a demand, an empty extent requests only the segment.Tail.
type extent struct {
	remoteSegment
	position, size int64
}

func (e extent) end() int64 { return e.position + e.size }

// demand is a queued request to load an extent. Memory for all its chunks is granted at once, so that a batch that
// spans chunks never holds some while waiting for the rest. A demand holds no memory while it is queued.
type demand struct {
	extent
	stream *stream
	ticket int64
	asked  time.Time

	// The next fields are set if a read is waiting for the demand.
	awaited bool          // true if the caller blocks until the read ends, unlike a fetch, which may respond without it
	done    chan struct{} // closed when chunks and err are final
	chunks  []*chunk      // the acquired chunks: the segment tail, then the data if the tail was already loaded
	err     error

	// The next fields are set for read-ahead.
	window   []extent // the ranges to download after extent, one chunk at a time
	inHalves bool
}

func (d *demand) isAhead() bool { return d.done == nil }

// acquire moves a stream to a range of an object, and waits for the memory to load the range. The caller must wait for
// the returned chunks and release them, even after an error. If the object's tail is not loaded yet, only its chunk is
// returned.
func (c *chunks) acquire(ctx context.Context, o *object, position, size int64) ([]*chunk, error) {
	d := &demand{
		extent: extent{o.remoteSegment, position, size}, stream: o.stream, asked: time.Now(), awaited: o.claim == nil,
		done: make(chan struct{}),
	}
	if !c.submit(d, o.from.offset) {
		o.willWait()
	}
	err := c.await(ctx, d.done, nil, d.asked)
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(d.stream.demands, d) {
		c.finish(d, err)
	}
	return d.chunks, d.err
}

// submit queues the demand of a read at an offset, and reports whether it needs nothing from the store.
func (c *chunks) submit(d *demand, offset int64) (cached bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.dispatch()
	s := d.stream
	if s.flow == nil {
		d.err = errAbandoned
		close(d.done)
		return false
	}
	if d.size > 0 && s.next.offset == offset {
		c.advance(s, cursor{offset: offset, extent: d.extent})
	}
	c.enqueue(d, s.ticket)
	p := c.planFor(d)
	for _, k := range p.present {
		c.keep(k, s)
	}
	if p.cost == 0 {
		c.grant(d, p)
	}
	cached = p.cost == 0 && !slices.ContainsFunc(p.present, func(k *chunk) bool { return k.list == &c.running })
	if !cached {
		s.missed = true
		s.notReady()
	}
	return cached
}

// plan lists the chunks that a demand needs, and the memory for loading the missing ones.
type plan struct {
	tail    *segment.Tail // the object's indexes; nil if they are not loaded yet
	present []*chunk      // chunks that are loaded or loading
	missing []missingChunk
	cost    int64
	end     int64 // the end position of the last chunk, or of the object's data if tail is nil
}

type missingChunk struct {
	id             chunkID
	position, size int64
	cost           int64 // memory needed for the download; 0 if the chunk is in the disk cache
}

func (p *plan) add(next missingChunk) {
	p.missing, p.cost, p.end = append(p.missing, next), p.cost+next.cost, next.position+next.size
}

// planFor determines which chunks of a demand are present, and which must be loaded. The caller must hold mu.
func (c *chunks) planFor(d *demand) (p plan) {
	tailCost, kind := int64(d.entry.TailBytes)+chunkOverhead, c.kindFor(d.stream)
	if d.entry.DataBytes <= 2*minChunkBytes { // splitting it would save little memory and triple the requests
		kind = largeChunk
	}
	described := c.tailOf(d.remoteSegment)
	switch {
	case described != nil:
		p.present = append(p.present, described)
	case isSmall(d.entry) && kind == largeChunk && c.known[d.firstID()] == nil &&
		!c.reader.options.Cache.Has(d.firstID().cached()):
		p.add(missingChunk{id: d.firstID(), size: d.entry.DataBytes, cost: capacityFor(d.entry.UnpackedBytes()) + tailCost})
	default:
		p.add(missingChunk{id: d.tailID(), cost: tailCost})
	}
	if described == nil || !described.loaded {
		p.end = d.entry.DataBytes
		return p
	}
	p.tail = described.tail
	for p.end = d.position; p.end < min(d.end(), p.tail.DataBytes); {
		if found := c.find(d.stream, p.tail, p.end); found != nil {
			p.present, p.end = append(p.present, found), found.end()
			continue
		}
		id, onDisk := c.onDisk(p.tail, p.end)
		if !onDisk {
			id = c.downloadAt(d.stream, kind, p.tail, p.end)
		}
		next := missingChunk{id: id, position: id.index * id.kind.bytes(p.tail)}
		next.size = min(id.kind.bytes(p.tail), p.tail.DataBytes-next.position)
		if !onDisk {
			next.cost = capacityFor(next.size) + chunkOverhead
			if id == d.firstID() && isSmall(d.entry) {
				next.cost += p.tail.MemoryBytes()
			}
		}
		p.add(next)
	}
	return p
}

// onDisk returns the id of the chunk in the disk cache that contains position, or false if there is none.
func (c *chunks) onDisk(tail *segment.Tail, position int64) (chunkID, bool) {
	for _, kind := range [...]kind{largeChunk, smallChunk} {
		if id := kind.at(tail, position); c.reader.options.Cache.Has(id.cached()) {
			return id, true
		}
	}
	return chunkID{}, false
}

// downloadAt returns the id of the chunk to download for a position. Even if a large chunk is preferred, it picks a
// small one when the large chunk would include bytes that the stream has passed or that are already cached. The caller
// must hold mu.
func (c *chunks) downloadAt(s *stream, preferred kind, tail *segment.Tail, position int64) chunkID {
	large, small := largeChunk.at(tail, position), smallChunk.at(tail, position)
	start := large.index * largeChunk.bytes(tail)
	if preferred == smallChunk || (s.continues || s.remainder != nil) && small != smallChunk.at(tail, start) {
		return small
	}
	for at := start; at < start+largeChunk.bytes(tail); at += smallChunk.bytes(tail) {
		if id := smallChunk.at(tail, at); c.known[id] != nil || c.reader.options.Cache.Has(id.cached()) {
			return small
		}
	}
	return large
}

// grant starts loading a plan's missing chunks and dequeues the demand. A read-ahead demand is queued again for its
// next chunk, if any. The caller must hold mu.
func (c *chunks) grant(d *demand, p plan) {
	all := p.present
	for _, missing := range p.missing {
		next := &chunk{
			id: missing.id, origin: d.origin(), position: missing.position, size: missing.size, cost: missing.cost,
			started: time.Now(), ready: make(chan struct{}), ahead: d.isAhead(), holders: 1,
		}
		if missing.cost > 0 {
			c.startDownload(next, d, p.tail)
		} else if d.isAhead() || !c.startOpen(next) {
			continue
		}
		c.known[next.id] = next
		all = append(all, next)
	}
	for i, k := range all {
		if d.isAhead() {
			c.keep(k, d.stream)
			continue
		}
		if i < len(p.present) {
			c.hit(k)
		}
		c.hold(k, d.stream)
		d.chunks = append(d.chunks, k)
	}
	c.finish(d, nil)
	if d.isAhead() && d.moveOn(p.end) {
		c.enqueue(d, aheadTickets+c.nextNumber())
	}
}
