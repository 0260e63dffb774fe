package fetch

import (
	"slices"
	"time"
)

const (
	// maxLeftover is the most unread data, in whole batches, that shrink copies into a remainderChunk. A response of 1 MiB
	// that starts in one small chunk often leaves a batch or two of the next unread.
	maxLeftover = minChunkBytes / 8
	// turnFactor limits repeated downloads when memory is short. A stream keeps its place in the download queue until it
	// has read turnFactor times the bytes that it may have to download again after losing that place.
	turnFactor = 8
)

// advance moves a stream's read position to the given cursor, and releases the chunks that the stream has passed. The
// caller must hold mu.
func (c *chunks) advance(s *stream, to cursor) {
	s.next = to
	var current *chunk
	for i := 0; i < len(s.chunks); {
		k := s.chunks[i]
		if to.hasPassed(k) {
			c.handOver(k)
			continue
		}
		i++
		if k.id.upload == to.entry.UploadID && k.contains(to.position) {
			current = k
		}
	}
	if current != nil && current.loaded && s.remainder == nil {
		c.shrink(current, s)
	}
}

func (at cursor) hasPassed(k *chunk) bool {
	switch {
	case k.id.upload != at.entry.UploadID:
		return k.origin.EndOffset <= at.entry.EndOffset
	case k.id.kind == tailChunk:
		return at.position >= at.entry.DataBytes
	}
	return k.end() <= at.position
}

// handOver passes a chunk that its stream has finished to another active stream positioned in it, if memory allows.
// Otherwise it retires the chunk. The caller must hold mu.
func (c *chunks) handOver(old *chunk) {
	for _, s := range c.streams[old.origin.Partition] {
		if s != old.owner && s.flow != nil && s.remainder == nil && old.id.kind != remainderChunk &&
			s.next.entry.UploadID == old.id.upload && old.contains(s.next.position) && c.committed() <= c.limit {
			c.assign(old, s)
			return
		}
	}
	c.retire(old)
}

// shrink replaces a stream's current chunk with a copy of its unread bytes (a remainderChunk), if the stream cannot
// read much further without a download. While the stream waits in the download queue, it then holds only those bytes
// instead of a whole chunk. The caller must hold mu.
func (c *chunks) shrink(current *chunk, s *stream) {
	size, described := current.end()-s.next.position, c.tailOf(s.next.remoteSegment)
	if size >= s.next.size && size > maxLeftover || described == nil || !described.loaded ||
		current.end() >= described.tail.DataBytes || c.find(s, described.tail, current.end()) != nil {
		return
	}
	rest := &chunk{
		id: chunkID{current.id.upload, remainderChunk, c.nextNumber()}, origin: current.origin, position: s.next.position,
		size: size, cost: capacityFor(size) + chunkOverhead, ready: current.ready, loaded: true,
		buffer: c.reader.buffers.take(size), started: current.started, arrived: current.arrived,
	}
	rest.data = rest.buffer
	copy(rest.data, current.data[rest.position-current.position:])
	c.known[rest.id], s.remainder = rest, rest
	c.assign(rest, s)
	c.handOver(current)
}

// found saves, in the stream's cursor, the position and size of the batches that a read has located. If the current
// fetch response has no space for them, the next fetch uses this information to reserve enough.
func (c *chunks) found(o *object, first batchAt, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := o.stream; s.next.offset == o.from.offset {
		c.advance(s, cursor{o.from.offset, extent{o.remoteSegment, first.position, first.size}, bytes})
	}
}

// delivered advances a stream past the records of a response, and returns what to read ahead. last is the chunk in
// which the records end.
func (c *chunks) delivered(v *visit, bytes int64, next cursor, last *chunk) aheadPlan {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, now := v.stream, time.Now()
	c.use(s, now)
	s.ready, s.blockedAt, s.flow.blocked, s.flow.served = false, time.Time{}, false, now
	if s.next.offset != v.from.offset { // a pipelined fetch already delivered these records
		return aheadPlan{}
	}
	s.last = s.next
	c.advance(s, next)
	s.turnBytes += bytes
	if !c.continuesTurn(s) {
		s.ticket, s.turnBytes = 0, 0
	}
	return c.planAhead(s, last, now)
}

// continuesTurn reports whether a stream keeps its place in the download queue. If its remainder chunk or its segment
// tail may be evicted before its next turn, it keeps the place until it has read enough to justify downloading them
// again. The caller must hold mu.
func (c *chunks) continuesTurn(s *stream) bool {
	if time.Since(c.overflowed) > maxSilence {
		return false
	}
	room, again := restingBytes(c.limit)/int64(c.active.Len()), int64(0)
	if tail := c.known[s.next.tailID()]; tail != nil && slices.Contains(s.chunks, tail) {
		if room -= tail.cost; room < 0 {
			again = int64(s.next.entry.TailBytes)
		}
	}
	if s.remainder == nil || s.remainder.cost > room {
		again += minChunkBytes
	}
	return s.turnBytes < turnFactor*again
}
