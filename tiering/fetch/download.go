package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// downloadDeadline aborts a download, including its retries, that makes no progress. The next read starts a new
	// one.
	downloadDeadline = time.Minute
	// maxVerifyAttempts limits the attempts to download data that fails its checksum. One retry handles corruption in
	// transit, and more would not help if the stored object is corrupt.
	maxVerifyAttempts = 2
)

// source is where a chunk is downloaded from.
type source struct {
	remoteSegment
	tail     *segment.Tail // the object's indexes; nil if they must be downloaded
	inHalves bool          // whether to use two parallel requests, which occupy the memory for less time
}

// isSmall reports whether an object's data fits in one chunk, so that a single request can read both the data and the
// segment.Tail.
func isSmall(entry command.SegmentEntry) bool {
	return entry.DataBytes > 0 && entry.DataBytes <= maxChunkBytes && entry.TailBytes > 0 &&
		entry.UnpackedBytes() == entry.DataBytes+int64(entry.TailBytes) &&
		entry.ObjectBytes > int64(entry.TailBytes) && entry.ObjectBytes <= entry.UnpackedBytes()
}

// errBadFile means that a disk cache file is unreadable or corrupt. The read then requests the chunk again, from the
// bucket.
var errBadFile = errors.New("the file of the disk cache is unusable")

// startOpen opens a held chunk's cache file in the background, and then releases the chunk. It returns false if the
// file is gone. The caller must hold mu.
func (c *chunks) startOpen(next *chunk) bool {
	file := c.reader.options.Cache.Get(next.id.cached())
	if file == nil {
		return false
	}
	c.reader.work.Go(func() {
		defer c.release(next)
		err := file.Open()
		if err != nil {
			file.Release()
			c.reader.options.Logger.Warn("dropping cache file", "err", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if err != nil {
			next.err = errBadFile
			delete(c.known, next.id)
		} else {
			next.file, next.loaded, next.arrived = file, true, time.Now()
		}
		close(next.ready)
	})
	return true
}

// startDownload downloads a held chunk in the background, and then releases the chunk. The caller must hold mu.
func (c *chunks) startDownload(next *chunk, d *demand, tail *segment.Tail) {
	f, from := d.stream.flow, &source{remoteSegment: d.remoteSegment, tail: tail, inHalves: d.inHalves}
	f.running++
	c.offered = append(c.offered, next)
	c.assign(next, d.stream)
	if !d.isAhead() && next.id.kind != tailChunk {
		c.reader.options.Cache.Missed()
	}
	c.reader.work.Go(func() { c.fetch(next, from, f) })
}

// fetch downloads a chunk, hands it to the waiting reads, and then writes it to the disk cache if the cache accepts it.
// The download continues if the read that started it is canceled, because the consumer's next read needs the same
// chunk.
func (c *chunks) fetch(next *chunk, from *source, f *flow) {
	ctx := watchdog.OnProgress(objectstore.WithFlow(c.reader.background(), f.key), func() {
		next.progress.Store(int64(time.Since(next.started)))
	})
	ctx, cancel := watchdog.WithTimeout(ctx, downloadDeadline)
	var keep *cache.Reservation
	if next.id.kind == tailChunk {
		next.tail, next.err = c.downloadTail(ctx, from)
	} else {
		keep = c.reader.options.Cache.Reserve(next.id.cached(), next.size)
		next.err = c.download(ctx, next, from)
	}
	cancel()
	c.settle(next, f)
	if next.err != nil {
		keep.Cancel()
		if key, err := segment.ParseKey(from.key); err == nil && c.reader.options.ReadFailed != nil {
			c.reader.options.ReadFailed(key, next.err)
		}
	}
	written := next.err == nil && keep.Fill(next.data, next.origin)
	c.mu.Lock()
	c.offered = without(c.offered, next)
	if written {
		c.stored(next, true)
	}
	c.mu.Unlock()
	c.release(next)
}

func (c *chunks) downloadTail(ctx context.Context, from *source) (*segment.Tail, error) {
	c.reader.metrics.gets.WithLabelValues("tail").Inc()
	tail, err := segment.ReadTail(ctx, c.reader.bucket, from.key, from.entry.ObjectBytes, from.entry.TailBytes)
	if segment.IsCorrupt(err) || errors.Is(err, io.ErrUnexpectedEOF) { // a truncated object is corrupt too
		c.reader.metrics.corrupt.Inc()
	}
	if err != nil {
		return nil, err
	}
	return tail.Thin(), from.checkRange(tail)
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
		return fmt.Errorf("chunk %d of %s: %w", next.position/maxChunkBytes, from.key, err)
	}
}

// readWhole reads the data and the tail of a small object with one request.
func (c *chunks) readWhole(ctx context.Context, next *chunk, from *source) error {
	c.reader.metrics.gets.WithLabelValues("chunk").Inc()
	data, tail, err := c.reader.codec.ReadWhole(ctx, c.reader.bucket, from.key, from.entry, next.buffer)
	if err != nil {
		return err
	}
	next.data, next.tail = data, tail.Thin()
	return from.checkRange(tail)
}

func (c *chunks) readChunk(ctx context.Context, next *chunk, from *source) error {
	read := func(start, end int64) error {
		c.reader.metrics.gets.WithLabelValues("chunk").Inc()
		return c.reader.codec.Read(ctx, c.reader.bucket, from.key, from.tail, next.position+start, next.data[start:end])
	}
	next.data = next.buffer
	if isSmall(from.entry) && next.id == from.firstID() {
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

// settle publishes a downloaded chunk, or evicts a failed one so that the next read retries.
func (c *chunks) settle(arrived *chunk, f *flow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.dispatch()
	defer close(arrived.ready) // under the lock, so that a loaded chunk is always ready
	f.running--
	if arrived.err != nil {
		c.evict(arrived)
		return
	}
	c.succeeded = time.Now()
	arrived.loaded, arrived.arrived = true, c.succeeded
	c.assign(arrived, arrived.owner)
	tail, id := arrived, chunkID{arrived.id.upload, tailChunk, 0}
	if arrived.tail != nil && c.known[id] == nil { // cache the tail separately, since the data may move to the disk
		tail = &chunk{id: id, origin: arrived.origin, ready: arrived.ready, tail: arrived.tail, loaded: true}
		c.known[id] = tail
	}
	if tail.id == id {
		tail.moveTo(nil)
		tail.cost = tail.tail.MemoryBytes() + chunkOverhead
		c.assign(tail, tail.owner)
	}
}

// await blocks until done is closed. wanted is the chunk being waited for, or nil when waiting for a queued demand. It
// fails if ctx ends or the store hangs, but not merely because a download is queued or slow.
func (c *chunks) await(ctx context.Context, done <-chan struct{}, wanted *chunk, since time.Time) error {
	for {
		err := objectstore.Await(ctx, done, since)
		if err == nil {
			return nil
		}
		if since = c.silentSince(wanted); ctx.Err() != nil || time.Since(since) >= objectstore.StalledAfter {
			return err
		}
	}
}

// silentSince returns the time since which the store appears to hang: the earliest last-progress time among the running
// downloads. Downloads other than wanted are included because wanted may be queued behind them, but any successful
// download counts as progress for them.
func (c *chunks) silentSince(wanted *chunk) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := time.Now()
	for at := c.running.Front(); at != nil; at = at.Next() {
		running := at.Value.(*chunk)
		silent := running.started.Add(time.Duration(running.progress.Load()))
		if running != wanted && silent.Before(c.succeeded) {
			silent = c.succeeded
		}
		if silent.Before(since) {
			since = silent
		}
	}
	return since
}
