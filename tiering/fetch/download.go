package fetch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// downloadDeadline ends a download that makes no progress, with all its retries: then the next reader tries anew.
	downloadDeadline = time.Minute
	// maxVerifyAttempts is how often data is read that does not fit its checksums: what was damaged on the way comes
	// right the second time, what is damaged in the bucket does not.
	maxVerifyAttempts = 2
)

// source is where a chunk is downloaded from.
type source struct {
	remoteSegment
	tail     *segment.Tail // nil if it is downloaded too
	inHalves bool          // two parallel requests, which occupy the memory for a shorter time
}

// isSmall reports whether an object has one chunk, which one request can read together with the tail.
func isSmall(entry command.SegmentEntry) bool {
	return entry.DataBytes > 0 && entry.DataBytes <= maxChunkBytes && entry.TailBytes > 0 &&
		entry.UnpackedBytes() == entry.DataBytes+int64(entry.TailBytes) &&
		entry.ObjectBytes > int64(entry.TailBytes) && entry.ObjectBytes <= entry.UnpackedBytes()
}

// open takes a chunk from the disk, or from the bucket if the file is no good.
func (c *chunks) open(next *chunk, file *cache.Handle, from *source, flow any) {
	if err := file.Open(); err != nil {
		file.Release()
		c.reader.options.Logger.Warn("dropping cache file", "err", err)
		c.mu.Lock()
		defer c.mu.Unlock()
		next.source = from
		c.demand(next, flow)
		return
	}
	c.mu.Lock()
	next.file, next.loaded = file, true
	idle := c.idleFile(next) // whoever wanted it has left
	close(next.ready)
	c.mu.Unlock()
	if idle != nil {
		idle.Release()
	}
}

// fetch downloads a chunk. The disk cache gets it after those who wait for it. The download does not end with the read
// that asked for it, because the next one will want it too.
func (c *chunks) fetch(next *chunk, from *source, flow any) {
	began, size := time.Now(), next.size
	ctx := watchdog.OnProgress(objectstore.WithFlow(c.reader.background(), flow), func() {
		next.progress.Store(int64(time.Since(next.asked)))
	})
	ctx, cancel := watchdog.WithTimeout(ctx, downloadDeadline)
	var keep *cache.Reservation
	if next.isTail() {
		next.tail, next.err = c.downloadTail(ctx, from)
	} else {
		keep = c.reader.options.Cache.Reserve(next.id.cached(), size)
		next.err = c.download(ctx, next, from)
	}
	cancel()
	c.settle(next, from.entry, began)
	if next.err != nil || next.size != size {
		keep.Cancel()
	} else if keep.Fill(next.data, next.origin) {
		c.written(next)
	}
	c.release(next)
}

// written lets a chunk leave memory before all others: the disk has it.
func (c *chunks) written(next *chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retire(next); next.list == &c.idle {
		c.idle.MoveToFront(next.place)
	}
	c.dispatch()
}

func (c *chunks) downloadTail(ctx context.Context, from *source) (*segment.Tail, error) {
	c.reader.metrics.gets.WithLabelValues("tail").Inc()
	tail, err := segment.ReadTail(ctx, c.reader.bucket, from.key, from.entry.ObjectBytes, from.entry.TailBytes)
	if segment.IsCorrupt(err) || errors.Is(err, io.ErrUnexpectedEOF) { // the object is shorter than it was
		c.reader.metrics.corrupt.Inc()
	}
	if err != nil {
		return nil, err
	}
	return tail, from.checkRange(tail)
}

func (s *source) checkRange(tail *segment.Tail) error {
	if tail.BaseOffset != s.entry.BaseOffset || tail.EndOffset != s.entry.EndOffset {
		return fmt.Errorf("%s has the range [%d, %d), but the manifest lists [%d, %d)",
			s.key, tail.BaseOffset, tail.EndOffset, s.entry.BaseOffset, s.entry.EndOffset)
	}
	return nil
}

func (c *chunks) download(ctx context.Context, next *chunk, from *source) error {
	read, size := c.readChunk, next.size
	if from.tail == nil {
		read, size = c.readWhole, from.entry.UnpackedBytes()
	}
	next.buffer = c.reader.buffers.take(size)
	for attempt := 1; ; attempt++ {
		c.reader.options.Heavy.Yield()
		err := read(ctx, next, from)
		if err == nil {
			return nil
		}
		corrupt := segment.IsCorrupt(err)
		if corrupt && attempt < maxVerifyAttempts {
			continue
		}
		if corrupt || from.tail == nil && errors.Is(err, io.ErrUnexpectedEOF) {
			c.reader.metrics.corrupt.Inc()
		}
		return fmt.Errorf("chunk %d of %s: %w", next.id.index, from.key, err)
	}
}

// readWhole reads the data and the tail of a small object with one request.
func (c *chunks) readWhole(ctx context.Context, next *chunk, from *source) error {
	c.reader.metrics.gets.WithLabelValues("chunk").Inc()
	data, tail, err := c.reader.codec.ReadWhole(ctx, c.reader.bucket, from.key, from.entry, next.buffer)
	if err != nil {
		return err
	}
	// The tail outlives the buffer.
	tail.OffsetIndex, tail.TimeIndex = bytes.Clone(tail.OffsetIndex), bytes.Clone(tail.TimeIndex)
	tail.ProducerSnapshot = bytes.Clone(tail.ProducerSnapshot)
	next.size = min(next.size, chunkBytesOf(tail))
	next.data, next.tail = data[:next.size], tail
	return from.checkRange(tail)
}

func (c *chunks) readChunk(ctx context.Context, next *chunk, from *source) error {
	read := func(start, end int64) error {
		c.reader.metrics.gets.WithLabelValues("chunk").Inc()
		return c.reader.codec.Read(ctx, c.reader.bucket, from.key, from.tail, next.position+start, next.data[start:end])
	}
	if next.data = next.buffer; isSmall(from.entry) && next.id.index == 0 {
		next.tail = from.tail
	}
	half := next.size / 2 / from.tail.ChunkBytes * from.tail.ChunkBytes
	if !from.inHalves || half == 0 {
		return read(0, next.size)
	}
	var second sync.WaitGroup
	var secondErr error
	second.Go(func() { secondErr = read(half, next.size) })
	err := read(0, half)
	second.Wait()
	return cmp.Or(err, secondErr)
}

// settle takes in what has arrived, or forgets what has failed so that the next reader tries again. The caller releases
// the chunk.
func (c *chunks) settle(arrived *chunk, entry command.SegmentEntry, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.dispatch()
	defer close(arrived.ready) // under the lock, so that a loaded chunk is always ready
	arrived.owner.running--
	c.runningBytes -= arrived.cost
	arrived.holders++
	if arrived.err != nil {
		c.forget(arrived)
		return
	}
	c.succeeded = time.Now()
	arrived.loaded, arrived.arrived, arrived.took = true, c.succeeded, c.succeeded.Sub(began)
	c.place(arrived)
	if arrived.isTail() {
		c.notAhead(arrived)
		c.tailBytes += arrived.cost
	} else if id := (chunkID{arrived.id.upload, tailIndex}); arrived.tail != nil && c.known[id] == nil {
		// The tail also serves the chunk when that is only on the disk.
		tail := &chunk{
			id: id, origin: arrived.origin, cost: int64(entry.TailBytes) + chunkOverhead, ready: arrived.ready,
			tail: arrived.tail, loaded: true, reserved: true, asked: arrived.asked,
		}
		c.known[id] = tail
		c.place(tail)
		c.tailBytes += tail.cost
		c.bytes += tail.cost
	}
	c.trimTails()
	for c.bytes > c.limit && c.idle.Len() > 0 {
		c.evict(oldest(&c.idle))
	}
	for c.bytes > c.limit && c.tails.Len() > 0 && oldest(&c.tails).holders == 0 {
		c.evict(oldest(&c.tails))
	}
	c.reader.metrics.cached.Set(float64(c.bytes))
}

func (c *chunk) isReady() bool {
	select {
	case <-c.ready:
		return true
	default:
		return false
	}
}

// wait waits until a chunk is ready. It fails if the store hangs, but not because the download is queued or slow.
func (c *chunks) wait(ctx context.Context, wanted *chunk) error {
	for since := wanted.asked; ; {
		err := objectstore.Await(ctx, wanted.ready, since)
		if err == nil {
			return wanted.err
		}
		if since = c.silentSince(wanted); ctx.Err() != nil || time.Since(since) >= objectstore.StalledAfter {
			return err
		}
	}
}

// silentSince returns since when the store has not responded to the download of a chunk. A download that waits for
// memory or a slot depends on the others: the store is silent if one of them hangs and none arrives.
func (c *chunks) silentSince(wanted *chunk) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := time.Now()
	for at := c.running.Front(); at != nil; at = at.Next() {
		running := at.Value.(*chunk)
		silent := running.asked.Add(time.Duration(running.progress.Load()))
		if running != wanted && silent.Before(c.succeeded) {
			silent = c.succeeded
		}
		if silent.Before(since) {
			since = silent
		}
	}
	return since
}
