package fetch

import (
	"container/list"
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// maxStreams bounds the stopped streams remembered per partition. A consumer whose stream was dropped gets a new one.
	maxStreams = 32
	// maxStreamPartitions is the number of partitions with streams at which newStream starts to discard the stopped
	// streams of arbitrary partitions.
	maxStreamPartitions = 16384
	// A stream is stopped when no fetch has asked for it for minSilence plus silentIntervals times its longest recent
	// interval between fetches. That timeout is capped at maxSilence, the default of max.poll.interval.ms.
	minSilence      = time.Second
	silentIntervals = 3
	maxSilence      = 5 * time.Minute
	// intervalHalfLife controls the decay of stream.interval, which is halved at most once per intervalHalfLife or per
	// stream.interval, whichever is longer.
	intervalHalfLife = 10 * time.Second
	// sweepEvery is how often sweep checks for idle streams.
	sweepEvery = 250 * time.Millisecond
)

// cursor maps an offset to the byte position in an object at which a read of that offset starts. All batches before the
// position have lower offsets.
type cursor struct {
	offset int64
	extent // the next batch, or only its header if its size is unknown; empty at the end of the object
	// foundBytes is the size of the batches that a read located here but did not deliver. The next fetch reserves that
	// much space in its response.
	foundBytes int64
}

// stream is the state of one consumer reading one partition sequentially, or of one timestamp look-up. A consumer's
// stream is matched by its next offset, so it survives a reconnect. Its fields are guarded by chunks.mu.
type stream struct {
	lookUp     bool // true for a look-up, false for a consumer; never changes
	consumer   any
	next, last cursor // where the next and the previous read start; last is reused if a response is lost
	readAhead

	flow      *flow         // nil while the stream is stopped
	place     *list.Element // the stream's element in chunks.active
	chunks    []*chunk      // the chunks that the stream needs
	remainder *chunk        // the remainderChunk among chunks, or nil
	demands   []*demand     // the stream's queued demands
	// Sort key of the stream's demands in the flow's queue; 0 after the stream gives up its place, until use assigns a new
	// key.
	ticket    int64
	turnBytes int64 // bytes delivered with the current ticket

	blockedAt time.Time // when the stream's reads first had to wait for response memory; zero after a delivery

	ready      bool // whether the latest fetch expects records from the stream without a download
	reads      int  // number of reads in progress
	waiters    int  // number of fetches and blocking reads that are waiting for the stream
	used       time.Time
	interval   time.Duration // the longest recent time between two fetches
	intervalAt time.Time
}

func (s *stream) inUse() bool { return s.reads+s.waiters > 0 }

// silence returns the time since a fetch last asked for the stream, or 0 while one is waiting.
func (s *stream) silence(now time.Time) time.Duration {
	if s.waiters > 0 {
		return 0
	}
	return now.Sub(s.used)
}

// streamAt returns the stream for a consumer's read at offset, creating or resuming it if necessary. The caller must
// hold mu.
func (c *chunks) streamAt(tp kafka.TopicIDPartition, consumer any, offset int64, now time.Time) *stream {
	s := match(c.streams[tp], consumer, offset)
	switch {
	case s == nil:
		s = c.newStream(tp, consumer, offset)
	case s.consumer != consumer:
		c.stopStream(s)
		s.consumer = consumer
	case s.next.offset != offset:
		s.next, s.continues = s.last, false
	}
	c.use(s, now)
	return s
}

// match returns the consumer's own stream at offset, or else an unused stream at that offset, which the consumer may
// have used on an earlier connection. It returns nil if there is neither.
func match(streams []*stream, consumer any, offset int64) (found *stream) {
	for _, s := range streams {
		switch own := s.consumer == consumer; {
		case own && s.next.offset == offset:
			return s
		case own && s.last.offset == offset, found == nil && s.next.offset == offset && !s.inUse():
			found = s
		}
	}
	return found
}

// newStream creates a stream for a consumer. The caller must hold mu.
func (c *chunks) newStream(tp kafka.TopicIDPartition, consumer any, offset int64) *stream {
	for _, other := range c.streams[tp] {
		if consumer != nil && other.consumer == consumer && !other.inUse() { // the consumer has seeked
			c.abandon(other)
		}
	}
	c.forgetStreams(tp, maxStreams-1)
	if len(c.streams) >= maxStreamPartitions {
		for some := range c.streams {
			c.forgetStreams(some, 0)
			break
		}
	}
	s := &stream{consumer: consumer, next: cursor{offset: offset}, last: cursor{offset: -1}}
	c.streams[tp] = append(c.streams[tp], s)
	return s
}

// forgetStreams removes a partition's oldest stopped streams until its stream count is within the given limit, or none
// can be removed. The caller must hold mu.
func (c *chunks) forgetStreams(tp kafka.TopicIDPartition, most int) {
	excess := len(c.streams[tp]) - most
	c.streams[tp] = slices.DeleteFunc(c.streams[tp], func(s *stream) bool {
		if excess <= 0 || s.flow != nil || s.inUse() {
			return false
		}
		excess--
		c.abandon(s)
		return true
	})
	if len(c.streams[tp]) == 0 {
		delete(c.streams, tp)
	}
}

// use records that a fetch asks for a stream, and resumes it if it has stopped. The caller must hold mu.
func (c *chunks) use(s *stream, now time.Time) {
	if silence := s.silence(now); !s.used.IsZero() &&
		(silence >= s.interval || now.Sub(s.intervalAt) > max(s.interval, intervalHalfLife)) {
		s.interval, s.intervalAt = min(max(silence, s.interval/2), maxSilence), now
	}
	if s.ticket == 0 {
		s.ticket = c.nextNumber()
	}
	if s.flow == nil {
		if s.flow = c.flows[s.consumer]; s.flow == nil {
			s.flow = &flow{key: s.consumer}
			c.flows[s.consumer] = s.flow
		}
		s.flow.streams++
		s.place = c.active.PushBack(s)
		for _, k := range s.chunks {
			c.assign(k, s)
		}
		c.sweepLater()
	}
	s.used, s.flow.used = now, now
}

// stopStream deactivates a stream and cancels its queued downloads. The stream keeps its chunks until the memory is
// needed. The caller must hold mu.
func (c *chunks) stopStream(s *stream) {
	f := s.flow
	if f == nil {
		return
	}
	for len(s.demands) > 0 {
		c.finish(s.demands[0], errAbandoned)
	}
	f.streams--
	if f.streams == 0 {
		delete(c.flows, f.key)
	}
	c.active.Remove(s.place)
	s.flow, s.place, s.reached = nil, nil, chunkID{}
	for _, k := range s.chunks {
		c.assign(k, s)
	}
}

// stopIfDone stops a stream that needs no chunks, so that it no longer gets a share of the memory. The caller must hold
// mu.
func (c *chunks) stopIfDone(s *stream) {
	if !s.inUse() && len(s.chunks)+len(s.demands) == 0 {
		c.stopStream(s)
	}
}

// abandon stops a stream that is not expected to continue, and releases its chunks. The caller must hold mu.
func (c *chunks) abandon(s *stream) {
	c.stopStream(s)
	for len(s.chunks) > 0 {
		c.retire(s.chunks[0])
	}
}

// sweepLater schedules the next sweep. The caller must hold mu.
func (c *chunks) sweepLater() {
	if c.timer == nil && c.active.Len() > 0 && !c.stopped {
		c.timer = time.AfterFunc(sweepEvery, c.sweep)
	}
}

// sweep stops the streams whose next fetch is overdue, or whose connection is closed. If a flow holds far more than its
// memory share, because it started before the other flows, its streams are stopped after only minSilence.
func (c *chunks) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for at := c.active.Back(); at != nil; {
		s := at.Value.(*stream)
		at = at.Prev()
		allowed := min(minSilence+silentIntervals*s.interval, maxSilence)
		if s.flow.bytes > c.share()+s.next.size+2*maxChunkBytes &&
			slices.ContainsFunc(s.chunks, func(k *chunk) bool { return k.list == &c.needed }) {
			allowed = minSilence
		}
		if connection, ok := s.consumer.(context.Context); ok && connection.Err() != nil {
			allowed = 0
		}
		if s.silence(now) > allowed {
			c.stopStream(s)
		}
	}
	c.dispatch()
	c.timer = nil
	c.sweepLater()
}
