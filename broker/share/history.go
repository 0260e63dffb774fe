package share

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// maxReadBytes limits the size of one read of the log, and so the number of batch headers that a fetch scans. A single
	// batch may be larger.
	maxReadBytes = 4 << 20
	// keepIdle is how long records loaded from the disk or the bucket stay cached without being fetched. keepAtMost limits
	// their total time in the cache, and so how long they can still be delivered after their removal from the log.
	keepIdle, keepAtMost = time.Second, 5 * time.Second
	// loadTimeout limits a read from the disk or the bucket, so that a hung read does not block the partition.
	loadTimeout = time.Minute
)

// history caches one read from the disk or the bucket, which all members of the group share. The next read normally
// starts where this one ends, so tiered storage sees one sequential reader and reads ahead.
type history struct {
	loading             bool
	extent              *extent
	err                 error // the error of the last read, until a fetch has reported it
	loadedAt, keepUntil time.Duration
	erasureIndex        uint64 // the queue's ErasureIndex before the read
}

// drop discards a cached read. The caller holds p.mu. Releasing the records may close a file, so that runs on another
// goroutine unless the manager is closed.
func (p *partition) drop(h *history) {
	if e := h.extent; e != nil && !p.manager.spawn(e.release) {
		e.release()
	}
	*h = history{loading: h.loading}
}

func (p *partition) historyFor(wanted window.Wanted) *history {
	if wanted.Again {
		return &p.history[1]
	}
	return &p.history[0]
}

// read returns the wanted records, which the caller must release. If they have to be loaded from the disk or the
// bucket, it starts the load and returns nil. A later call returns the load's records or error.
func (p *partition) read(wanted window.Wanted, maxBytes int, isolation replica.Isolation) (*extent, error) {
	if e := p.loaded(wanted.Start, isolation); e != nil {
		return e, nil
	}
	records, cold := p.queue.Read(wanted.Start, min(maxBytes, maxReadBytes), isolation)
	if !cold {
		return newExtent(records, wanted, isolation, &p.manager.buffers)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	h := p.historyFor(wanted)
	if h.loading || h.has(wanted.Start, isolation) { // the load wakes the fetch when it completes
		return nil, nil
	}
	err := h.err
	p.drop(h)
	if err == nil {
		h.loading = p.manager.spawn(func() { p.keep(h, wanted.Start, isolation) })
	}
	return nil, err
}

func (h *history) has(offset int64, isolation replica.Isolation) bool {
	return h.extent != nil && h.extent.Start <= offset && offset < h.extent.End && h.extent.isolation == isolation
}

func (p *partition) loaded(offset int64, isolation replica.Isolation) *extent {
	erasureIndex := p.queue.ErasureIndex()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.history {
		if h := &p.history[i]; h.erasureIndex != erasureIndex {
			p.drop(h)
		} else if h.has(offset, isolation) {
			h.keepUntil = min(p.manager.now()+keepIdle, h.loadedAt+keepAtMost)
			h.extent.references.Add(1)
			return h.extent
		}
	}
	return nil
}

func (p *partition) keep(h *history, offset int64, isolation replica.Isolation) {
	erasureIndex := p.queue.ErasureIndex()
	e, err := p.load(window.Wanted{Start: offset, End: math.MaxInt64}, isolation)
	p.update(func() {
		now := p.manager.now()
		*h, e = history{extent: e, err: err, loadedAt: now, keepUntil: now + keepIdle, erasureIndex: erasureIndex}, nil
	})
	e.release() // e is nil by now, unless the partition is closed
}

// load reads records from the disk or the bucket, and blocks for at most loadTimeout.
func (p *partition) load(wanted window.Wanted, isolation replica.Isolation) (*extent, error) {
	ctx, cancel := context.WithTimeout(p.ctx, loadTimeout)
	defer cancel()
	e, err := newExtent(p.queue.Load(ctx, wanted.Start, maxReadBytes, isolation), wanted, isolation, &p.manager.buffers)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("read %s from %d: %w: %w", p.queue.TopicPartition(), wanted.Start, kafka.KafkaStorageError, err)
	}
	return e, err
}
