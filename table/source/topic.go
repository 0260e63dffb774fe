package source

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// requestBytes is the size of one read request, and requestsAhead the number buffered when reading from the bucket.
	// That is enough to keep one export job busy with little memory.
	requestBytes  = 2 << 20
	requestsAhead = 8
	// glanceBytes is the request size for reads that need only the first records (Reading.Glance).
	glanceBytes = 256 << 10
)

// Topic is the Log for one topic. It needs Brokers, a snapshot passed to Use, or both.
type Topic struct {
	Brokers *Brokers
	// Window is a time range. Read may skip batches that have no record in it, but the caller must still check each
	// record.
	Window records.Window
	// Renew, if not nil, returns a fresh snapshot. It is called when an object of the current snapshot has been deleted
	// and Brokers is nil.
	Renew func(context.Context) (*bulk.Snapshot, error)
	// Detour is called with the error the first time that a read from the bucket fails and falls back to the brokers. It
	// must be set if t has both Brokers and a snapshot.
	Detour func(reason error)
	// BadObject, if not nil, is called each time a read falls back to the brokers because an object is missing or corrupt.
	BadObject func(key string, corrupt bool)
	// BucketBytes and BrokerBytes count the bytes of the batches read from the bucket and from brokers, excluding reads
	// with Reading.Glance set.
	BucketBytes, BrokerBytes atomic.Int64

	history  atomic.Pointer[history]
	detoured sync.Once
	skips    sync.Map                // caches the lookups of skipsOf
	found    map[int32]records.Skips // replaces them after Find
	limit    *limit.Bytes            // the read rate limit; nil if there is none
	step     int64                   // bytes charged to limit at a time
}

var _ Log = (*Topic)(nil)

// history is the part of a topic that can be read from the bucket: a bulk.Snapshot and the readers for it.
type history struct {
	bucket         segment.Getter
	snapshot       *bulk.Snapshot
	held           map[int32]bulk.Range // the offset range that the snapshot covers in each partition
	whole, glances *bulk.Reader
}

// Limit sets a rate limit for reads; 0 means none. Reads with Reading.Glance set are exempt. Call it before the
// first read.
func (t *Topic) Limit(bytesPerSecond int64) {
	const stepsPerSecond = 20 // throttle in steps, because sleeping for each small batch would oversleep
	if bytesPerSecond > 0 {
		t.limit, t.step = limit.NewBytes(float64(bytesPerSecond)), max(bytesPerSecond/stepsPerSecond, 1)
	}
}

// count adds bytes to counter, and waits as long as the rate limit requires.
func (t *Topic) count(ctx context.Context, counter *atomic.Int64, bytes int64) (err error) {
	if total := counter.Add(bytes); t.limit != nil {
		if steps := total/t.step - (total-bytes)/t.step; steps > 0 {
			_, err = t.limit.Spend(ctx, steps*t.step)
		}
	}
	return err
}

// Use makes t read a snapshot's objects directly from the bucket. A nil snapshot turns that off.
func (t *Topic) Use(bucket segment.Getter, snapshot *bulk.Snapshot) {
	if snapshot == nil {
		t.history.Store(nil)
		return
	}
	reader := func(splitBytes int64) *bulk.Reader {
		return bulk.NewReader(bulk.Options{
			Bucket: bucket, Snapshot: snapshot, ReadCommitted: true, SplitBytes: splitBytes,
			MemoryBytes: requestsAhead * requestBytes,
		})
	}
	held := map[int32]bulk.Range{}
	for i := range snapshot.Partitions {
		p := &snapshot.Partitions[i]
		held[p.Partition] = bulk.Range{Partition: p.Partition, From: p.Start, To: p.End}
	}
	t.history.Store(&history{bucket, snapshot, held, reader(requestBytes), reader(glanceBytes)})
}

// has returns the offsets [start, end) of a partition that the snapshot covers. The range is empty if h is nil.
func (h *history) has(partition int32) (start, end int64) {
	if h == nil {
		return 0, 0
	}
	return h.held[partition].From, h.held[partition].To
}

// Objects implements Log. Offset ranges that are skipped because of t.Window count as zero bytes.
func (t *Topic) Objects(ctx context.Context, r Range) (objects []Range, err error) {
	skips, err := t.skipsOf(ctx, r.Partition)
	if err != nil {
		return nil, err
	}
	for from, to := range skips.Rest(r.From, r.To) {
		if r.From < from {
			objects = append(objects, Range{Partition: r.Partition, From: r.From, To: from})
		}
		more, err := t.objects(ctx, Range{Partition: r.Partition, From: from, To: to})
		objects, r.From = append(objects, more...), to
		if err != nil {
			return objects, err
		}
	}
	if r.From < r.To {
		objects = append(objects, Range{Partition: r.Partition, From: r.From, To: r.To})
	}
	return objects, nil
}

func (t *Topic) objects(ctx context.Context, r Range) (objects []Range, err error) {
	h := t.history.Load()
	if _, end := h.has(r.Partition); end <= r.From {
		return nil, nil
	}
	for e, err := range h.whole.Extents(ctx, bulk.Range{Partition: r.Partition, From: r.From, To: r.To}) {
		if err != nil {
			// Ignore err: the caller estimates the remaining sizes, and Read deals with the failure later.
			return objects, context.Cause(ctx)
		}
		objects = append(objects, Range{Partition: e.Partition, From: e.From, To: e.To, Bytes: e.Bytes})
	}
	return objects, nil
}

// reading is the state of one Read. From advances with each batch.
type reading struct {
	Reading
	visit   func(record.Batch) error
	stopped error  // the error that visit returned
	gone    string // the key of the deleted object that last caused a snapshot renewal
}

// Read implements Log.
func (t *Topic) Read(ctx context.Context, wanted Reading, visit func(record.Batch) error) error {
	skips, err := t.skipsOf(ctx, wanted.Partition)
	if err != nil {
		return err
	}
	r := &reading{Reading: wanted, visit: visit}
	for from, to := range skips.Rest(wanted.From, wanted.To) {
		r.omit(from - r.From)
		r.From, r.To = max(r.From, from), to // the last batch may have reached into this range
		if err := t.read(ctx, r); err != nil {
			return err
		}
	}
	r.omit(wanted.To - r.From)
	return nil
}

func (t *Topic) read(ctx context.Context, r *reading) (err error) {
	for err == nil && r.From < r.To {
		h := t.history.Load()
		switch start, end := h.has(r.Partition); {
		case start <= r.From && r.From < end:
			err = t.fromBucket(ctx, h, r, min(end, r.To))
		case t.Brokers != nil:
			err = t.fromBrokers(ctx, r)
		case r.From < start:
			err = &GapError{Range: Range{Partition: r.Partition, From: r.From, To: start}}
		default:
			err = fmt.Errorf("%s are not in the bucket and must be read from a broker", r.Range)
		}
	}
	return err
}

// read visits the batches of r below to.
func (h *history) read(ctx context.Context, r Reading, to int64, visit func(record.Batch) error) error {
	wanted := bulk.Range{Partition: r.Partition, From: r.From, To: to}
	if r.Glance {
		return h.glances.FirstBatches(ctx, wanted, visit)
	}
	return h.whole.Chunks(ctx, wanted, func(chunk *bulk.Chunk) error {
		r.omit(chunk.Filtered)
		return chunk.EachBatch(visit)
	})
}

func (t *Topic) fromBucket(ctx context.Context, h *history, r *reading, to int64) error {
	err := h.read(ctx, r.Reading, to, t.deliver(ctx, r, &t.BucketBytes))
	var gone *bulk.GoneError
	switch {
	case err == nil:
		r.From = max(r.From, to)
		return nil
	case r.stopped != nil || ctx.Err() != nil:
		return err
	case t.Brokers != nil:
		t.noteBadObject(err)
		t.detoured.Do(func() { t.Detour(err) })
		return t.fromBrokers(ctx, r)
	case !errors.As(err, &gone) || gone.Key == r.gone || t.Renew == nil:
		return err
	}
	newer, err := t.Renew(ctx)
	if err != nil {
		return errors.Join(gone, err)
	}
	if newer.TopicID != h.snapshot.TopicID {
		return fmt.Errorf("%w: topic %s was deleted and recreated", gone, newer.Topic)
	}
	r.From, r.gone = max(r.From, gone.Next), gone.Key
	t.Use(h.bucket, newer)
	return nil
}

func (t *Topic) noteBadObject(err error) {
	var gone *bulk.GoneError
	var damaged *bulk.DamagedError
	switch {
	case t.BadObject == nil, errors.As(err, new(*segment.LostError)):
		// A LostError comes from an intact object that records lost offsets.
	case errors.As(err, &gone):
		t.BadObject(gone.Key, false)
	case errors.As(err, &damaged):
		t.BadObject(damaged.Key, true)
	}
}

func (t *Topic) fromBrokers(ctx context.Context, r *reading) error {
	err := t.Brokers.read(ctx, r.Reading, t.deliver(ctx, r, &t.BrokerBytes))
	r.From = max(r.From, r.To)
	return err
}

func (t *Topic) deliver(ctx context.Context, r *reading, counter *atomic.Int64) func(record.Batch) error {
	return func(batch record.Batch) error {
		if !r.Glance {
			if err := t.count(ctx, counter, int64(len(batch))); err != nil {
				return err
			}
		}
		r.From, r.stopped = max(r.From, batch.NextOffset()), r.visit(batch)
		return r.stopped
	}
}
