package share

import (
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
)

// maxEmptyReads limits how many times one attempt reads a partition without finding deliverable records. The fetch then
// responds, even if empty, and the next fetch continues from there.
const maxEmptyReads = 4

// Fetch holds the bounds of a ShareFetch request. With MaxRecords 0 it acquires nothing and does not wait.
// With MaxBytes 0 it acquires nothing but waits, as in Kafka. Any other MaxBytes allows at least one batch.
type Fetch struct {
	MaxWait               time.Duration
	MinBytes, MaxBytes    int
	MaxRecords, BatchSize int64
	Exact                 bool // MaxRecords is a strict limit; see window.Request
}

func (c *Call) fetches() bool {
	return c.request.Fetch != nil && c.request.Fetch.MaxRecords > 0 && c.request.Epoch != FinalEpoch
}

func (c *Call) isolation() replica.Isolation {
	if c.rules.ReadCommitted {
		return replica.ReadCommitted
	}
	return replica.ReadUncommitted
}

// attempt is one pass over the partitions of a fetch.
type attempt struct {
	records int64
	bytes   int
	last    *entry // the last partition that had records
	respond bool
	// coordinator is true if the fetch is waiting for the group coordinator. loading is true if it is waiting for the disk
	// or the bucket.
	coordinator, loading bool
}

// fetch waits for records and acquires them. It waits longer than MaxWait for the coordinator, and for records that are
// being loaded from the disk or the bucket.
func (c *Call) fetch(began time.Time) {
	options, bounds := &c.manager.options, c.request.Fetch
	var keys []*replica.Partition
	for i := range c.items {
		if it := &c.items[i]; it.fetched && it.partition != nil {
			keys = append(keys, it.queue.Partition)
		}
	}
	var a attempt
	await := func(timeout time.Duration, over func() bool) {
		options.Replicas.AwaitCondition(c.ctx, timeout, keys, func() bool {
			defer c.manager.saver.flush(c.request.Member.Group)
			return over()
		})
	}
	try := func() bool { a = c.attempt(); return a.respond }
	await(bounds.MaxWait-time.Since(began), func() bool { return c.hasMinBytes() && try() })
	if !a.respond {
		await(options.WriteTimeout, func() bool { return try() || !a.coordinator })
	}
	if !a.respond && a.loading {
		await(options.RemoteFetchMaxWait()-time.Since(began), func() bool { return try() || !a.loading })
	}
	if a.last != nil {
		c.manager.rotate(c.session, a.last)
	}
}

// want returns the offsets to read from a partition in order to acquire the given number of records. proven is false
// while the fetch waits for the coordinator to confirm this leader.
//
// A leader that has been replaced without knowing it would deliver records that were already acknowledged to its
// successor. Records are therefore acquired only after a successful coordinator request that started after the fetch
// arrived. That is usually the request that stores the fetch's acknowledgements.
func (c *Call) want(it *item, records int64) (wanted window.Wanted, proven bool) {
	if !it.fetched || it.Err != nil {
		return wanted, true
	}
	p := it.partition
	logStart, upTo, err := p.queue.Bounds(c.isolation())
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err != nil:
		it.Err = err
		return wanted, true
	case p.closed == errUnassigned:
		return wanted, true
	case p.closed != nil:
		it.Err = p.closed
		return wanted, true
	case p.window == nil || p.saved < p.opened:
		return wanted, false
	}
	if p.window.Trim(logStart) {
		p.saveSoon()
		p.changed()
	}
	wanted = p.window.Want(records, upTo, &c.rules)
	if wanted.Records > 0 && p.needed < it.proof {
		p.save()
	}
	it.loading = p.historyFor(wanted).loading
	return wanted, p.saved >= it.proof || wanted.Records == 0 && !it.added
}

// requestProofs schedules the coordinator requests that confirm this leader (see want), for as many partitions as will
// probably fill the response.
func (c *Call) requestProofs(items []item) {
	missing := c.request.Fetch.MaxRecords
	for i := 0; i < len(items) && missing > 0; i++ {
		if wanted, _ := c.want(&items[i], missing); !items[i].loading {
			missing -= wanted.Records
		}
	}
}

// hasMinBytes reports whether the fetch should try to acquire records before MaxWait has passed: MinBytes is at most 1
// or is available, the available size is unknown, or a partition has an error.
func (c *Call) hasMinBytes() bool {
	missing := min(c.request.Fetch.MinBytes, c.request.Fetch.MaxBytes)
	if missing <= 1 {
		return true
	}
	for i := 0; i < len(c.items) && missing > 0; i++ {
		it := &c.items[i]
		wanted, _ := c.want(it, 1)
		if it.Err != nil {
			return true
		}
		if wanted.Records > 0 {
			size, known := it.queue.Count(&it.tally, wanted.Start, missing, c.isolation())
			if !known {
				return true
			}
			missing -= size
		}
	}
	return missing <= 0
}

func (c *Call) attempt() (a attempt) {
	bounds := c.request.Fetch
	for i := 0; i < len(c.items) && a.records < bounds.MaxRecords && a.bytes < bounds.MaxBytes; i++ {
		it := &c.items[i]
		wanted, proven := c.want(it, bounds.MaxRecords-a.records)
		a.coordinator = a.coordinator || !proven
		if !proven && wanted.Records > 0 { // wait for this partition, or the later ones would starve it
			if !a.respond {
				c.requestProofs(c.items[i:])
			}
			return a
		}
		for reads := 1; wanted.Records > 0 && c.take(it, wanted, &a); reads++ {
			if reads == maxEmptyReads {
				a.respond = true
				break
			}
			wanted, _ = c.want(it, bounds.MaxRecords-a.records)
		}
	}
	// An error ends the wait only after the other partitions have had their turn.
	for i := 0; i < len(c.items) && !a.respond && !a.coordinator; i++ {
		a.respond = c.items[i].Err != nil
	}
	return a
}

// take reads and acquires records from one partition, and adds them to a. It returns true if it acquired none, but
// reading again may find some.
func (c *Call) take(it *item, wanted window.Wanted, a *attempt) (again bool) {
	if _, it.Err = c.request.Find(it.ID); it.Err != nil {
		return false
	}
	p, bounds := it.partition, c.request.Fetch
	e, err := p.read(wanted, bounds.MaxBytes-a.bytes, c.isolation())
	switch {
	case errors.Is(err, kafka.OffsetOutOfRange):
		if logStart, _, _ := p.queue.Bounds(c.isolation()); logStart > wanted.Start {
			return true
		}
		it.Err = fmt.Errorf("%w: %w", kafka.KafkaStorageError, err) // share consumers cannot handle out-of-range
		return false
	case e == nil:
		it.Err, a.loading = err, a.loading || err == nil
		return false
	}
	defer e.release()
	got := c.acquire(p, e.within(wanted.Start, bounds.MaxBytes-a.bytes, a.bytes == 0), bounds.MaxRecords-a.records)
	if got.Records == 0 {
		return !a.respond
	}
	it.Acquired, it.Records = got.Ranges, e.slice(got.Ranges[0].Start, got.Ranges[len(got.Ranges)-1].End-1)
	it.queue.CountFetch(&it.Records)
	a.records, a.bytes, a.last, a.respond = a.records+got.Records, a.bytes+it.Records.Size(), it.entry, true
	if got.Suspect {
		a.records = bounds.MaxRecords
	}
	return false
}

func (c *Call) acquire(p *partition, read window.Read, records int64) window.Acquisition {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A session cancels its fetch before it releases its records, so this check keeps it from acquiring more afterwards.
	if p.closed != nil || c.ctx.Err() != nil {
		return window.Acquisition{}
	}
	got := p.window.Acquire(read, window.Request{
		Owner: c.session.owner, MaxRecords: records, BatchSize: c.request.Fetch.BatchSize, Exact: c.request.Fetch.Exact,
		Now: c.manager.now(),
	}, &c.rules)
	if len(got.Ranges) > 0 && !p.writingLetters {
		p.payer = c.request.Quota
	}
	if got.Skipped {
		p.saveSoon()
	}
	p.changed()
	return got
}
