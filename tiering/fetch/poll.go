package fetch

import (
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// Poll registers a consumer's fetch as waiting for the given partitions, and sets their ReadyBytes. The caller must
// call end when the fetch is done.
func (r *Reader) Poll(consumer any, partitions []storage.RemotePoll) (end func()) {
	c, now := &r.chunks, time.Now()
	streams := make([]*stream, len(partitions))
	c.mu.Lock()
	defer c.mu.Unlock()
	ready := 0
	for i := range partitions {
		p := &partitions[i]
		streams[i] = c.streamAt(p.Partition, consumer, p.Offset, now)
		streams[i].addWaiters(1, now)
		p.ReadyBytes = int(c.readyBytes(streams[i], int64(p.MaxBytes)))
		if streams[i].ready = p.ReadyBytes > 0; streams[i].ready {
			ready++
		}
	}
	if len(streams) > 0 {
		streams[0].flow.ready, streams[0].flow.blocked = ready, ready == 0
	}
	c.dispatch()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		now := time.Now()
		for _, s := range streams {
			s.ready = false
			s.addWaiters(-1, now)
			c.stopIfDone(s)
		}
	}
}

// addWaiters adjusts the waiter counts of a stream and its flow. A stream with waiters is active. The caller must
// hold chunks.mu.
func (s *stream) addWaiters(n int, now time.Time) {
	s.waiters += n
	s.flow.waiters += n
	s.used, s.flow.used = now, now
}

// notReady withdraws Poll's prediction that the stream can deliver records at once. The caller must hold chunks.mu.
func (s *stream) notReady() {
	if s.ready {
		s.flow.ready--
		s.ready, s.flow.blocked = false, s.flow.ready == 0
	}
}

// readyBytes estimates how many bytes a stream's next read can return without a download. It is 0 while an earlier read
// is in progress, so that the fetch reuses that read. The caller must hold mu.
func (c *chunks) readyBytes(s *stream, maxBytes int64) int64 {
	next := s.next.extent
	described := c.tailOf(next.remoteSegment)
	if s.reads > 0 || next.size == 0 || described == nil || !described.loaded {
		return 0
	}
	position := next.position
	end := min(position+max(min(maxBytes, maxChunkBytes), next.size), described.tail.DataBytes)
	for position < end {
		if found := c.find(s, described.tail, position); found != nil && found.loaded {
			position = found.end()
		} else if id, found := c.onDisk(described.tail, position); found {
			position = (id.index + 1) * id.kind.bytes(described.tail)
		} else {
			break
		}
	}
	if position < next.end() {
		return 0
	}
	return max(min(position, end)-next.position, min(s.next.foundBytes, maxBytes))
}

// visit holds the state of one read or look-up on a stream.
type visit struct {
	stream *stream
	from   cursor
	began  time.Time
	// sequential is set if the read continues an earlier one.
	sequential bool
	// hasRoom is true if the fetch has reserved space in its response for this read's records.
	hasRoom bool
	// claim reserves space in the fetch response, and reports whether it succeeded. It is nil if the caller blocks until
	// the read ends.
	claim func(bytes int) bool
}

// willWait releases the read's reserved space in the fetch response, because the read is about to block.
func (v *visit) willWait() {
	if v.claim != nil {
		v.claim(0)
	}
}

// beginRead registers a read on the consumer's stream for the partition. The caller must pass the result to end.
func (c *chunks) beginRead(tp kafka.TopicIDPartition, req storage.RemoteReadRequest) *visit {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	s := c.streamAt(tp, req.Consumer, req.Offset, now)
	s.reads++
	if req.Claim == nil {
		s.addWaiters(1, now)
	}
	return &visit{stream: s, from: s.next, began: now, sequential: s.isSequential(), hasRoom: s.ready, claim: req.Claim}
}

// beginLookUp is like beginRead, but for a timestamp look-up. It creates a temporary stream, which end discards.
func (c *chunks) beginLookUp(flow any) *visit {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, now := &stream{lookUp: true, consumer: flow, reads: 1}, time.Now()
	c.use(s, now)
	s.addWaiters(1, now)
	return &visit{stream: s}
}

func (c *chunks) end(v *visit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := v.stream
	s.notReady()
	s.reads--
	if v.claim == nil {
		s.addWaiters(-1, time.Now())
	}
	if s.flow != nil && s.flow.urgent == s {
		s.flow.urgent = nil
	}
	if s.lookUp {
		c.abandon(s)
	}
	c.stopIfDone(s)
	c.dispatch()
}
