package fetch

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// smallResponseBytes is the size limit for responses that are copied out of their chunk. Otherwise a slow client would
// pin a whole chunk for a few bytes.
const smallResponseBytes = 64 << 10

// buildResponse builds a read result from loaded batches. The result references a cache file or an in-memory chunk
// directly, or holds a copy if the batches span chunks or are small. In the first two cases, the result takes over the
// reference to the chunk, returned as kept. It fails with errAbandoned, before copying, if the batches do not fit in
// the fetch response.
func (r *Reader) buildResponse(ctx context.Context, parts []part,
) (result storage.RemoteReadResult, kept *chunk, err error) {
	size := sizeOf(parts)
	o, position := parts[0].object, parts[0].first.position
	in := o.chunk(position)
	start := position - in.position
	release := func() {}
	switch inside := len(parts) == 1 && start+size <= in.size; {
	case inside && in.file != nil:
		result.Region, kept = vfs.NewRegion(in.file.File(), start, size, nil), in
		if err = r.options.Heavy.Load(result.Region); err != nil {
			err = fmt.Errorf("read the cache: %w", err)
		}
	case inside && size > smallResponseBytes:
		result.Data, kept = in.data[start:start+size:start+size], in
		release, err = func() { r.sent(in) }, r.holdChunk(ctx, o.visit, in)
	default:
		release, err = func() { r.releaseResponse(size) }, r.hold(ctx, o.visit, size)
	}
	if err != nil {
		return storage.RemoteReadResult{}, nil, err
	}
	if o.claim != nil && !o.claim(int(size)) {
		err = errAbandoned
	} else if kept == nil {
		result.Data, err = r.copyOf(parts, size)
	}
	if err != nil {
		release()
		return storage.RemoteReadResult{}, nil, err
	}
	data := result.Data
	result.Release = func() {
		release()
		if kept == nil {
			r.buffers.give(data)
		} else {
			r.chunks.release(kept)
		}
	}
	return result, kept, nil
}

func (r *Reader) copyOf(parts []part, size int64) ([]byte, error) {
	data := r.buffers.take(size)
	rest := data
	for _, p := range parts {
		if err := p.object.copyInto(rest[:p.size()], p.first.position); err != nil {
			return nil, err
		}
		rest = rest[p.size():]
	}
	return data, nil
}

// responseMemoryTimeout is how long a read waits for response memory while none is released. A client that stops
// reading is disconnected only after half a minute. Meanwhile, other clients are better off retrying than hanging.
const responseMemoryTimeout = 10 * time.Second

var errTooMuchHeld = fmt.Errorf("responses that clients are not reading have used up the memory for remote reads "+
	"(firn.tier.fetch.memory.bytes): %w", kafka.KafkaStorageError)

// hold waits until there is memory for a response. Clients control how long responses stay in memory, so responses
// have a separate budget, as large as the cache's. A batch that is larger than that takes all of it.
func (r *Reader) hold(ctx context.Context, v *visit, bytes int64) error {
	if weight := min(bytes, r.options.MemoryBytes); !r.responseMemory.TryAcquire(weight) {
		if !r.chunks.isStarved(v.stream) {
			v.willWait()
		}
		if err := r.admit(ctx, v, weight); err != nil {
			return err
		}
	}
	r.responseMemoryChanged.Store(int64(time.Since(r.created)))
	r.metrics.held.Add(float64(bytes))
	return nil
}

// isStarved records that a read found no response memory, and reports whether that has lasted for starvedAfter. A
// starved read keeps its reserved space in the fetch response. Otherwise the fetch would keep returning other
// partitions' records before memory is free.
func (c *chunks) isStarved(s *stream) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.blockedAt.IsZero() {
		s.blockedAt = time.Now()
	}
	return time.Since(s.blockedAt) > starvedAfter
}

// admit waits for response memory. It fails once none has been acquired or released for responseMemoryTimeout, counting
// the time that the read spent in the download queue.
func (r *Reader) admit(ctx context.Context, v *visit, bytes int64) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.background(), cancel)()
	r.work.Go(func() {
		defer cancel()
		for {
			still := min(time.Since(v.began), time.Since(r.created)-time.Duration(r.responseMemoryChanged.Load()))
			if still >= responseMemoryTimeout || retry.Sleep(waiting, responseMemoryTimeout-still) != nil {
				return
			}
		}
	})
	if err := r.responseMemory.Acquire(waiting, bytes); err == nil || ctx.Err() != nil {
		return err
	}
	r.chunks.mu.Lock()
	v.stream.blockedAt = time.Time{} // reset isStarved, or the next read would delay its fetch only to fail the same way
	r.chunks.mu.Unlock()
	r.chunks.failQueued(errTooMuchHeld) // queued reads would download records only to fail here too
	return errTooMuchHeld
}

// releaseResponse releases the memory that hold reserved.
func (r *Reader) releaseResponse(bytes int64) {
	r.metrics.held.Sub(float64(bytes))
	r.responseMemory.Release(min(bytes, r.options.MemoryBytes))
	r.responseMemoryChanged.Store(int64(time.Since(r.created)))
}

// holdChunk is like hold, for a response that aliases a chunk. The first such response reserves the chunk's size, and
// later responses share the reservation.
func (r *Reader) holdChunk(ctx context.Context, v *visit, in *chunk) error {
	c := &r.chunks
	c.mu.Lock()
	defer c.mu.Unlock()
	if in.responseRefs == 0 {
		c.mu.Unlock()
		err := r.hold(ctx, v, in.size)
		c.mu.Lock()
		if err != nil {
			return err
		}
		if in.responseRefs > 0 {
			r.releaseResponse(in.size)
		}
	}
	in.responseRefs++
	return nil
}

// sent drops a response's reference from holdChunk. Dropping the last reference releases the reserved memory.
func (r *Reader) sent(in *chunk) {
	r.chunks.mu.Lock()
	defer r.chunks.mu.Unlock()
	in.responseRefs--
	if in.responseRefs == 0 {
		r.releaseResponse(in.size)
	}
}
