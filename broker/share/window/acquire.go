package window

import (
	"math"
	"time"

	"github.com/firnlog/firn/internal/settings"
)

const (
	// MaxAcquired is the hard limit on the records in one acquisition. Rounding up to a batch boundary could otherwise
	// exceed the limit on record locks by a whole batch.
	MaxAcquired = 10_000
	// maxBridged limits how many unavailable offsets one read may span between available ones. Their bytes are sent to the
	// member, but not used.
	maxBridged = 1000
)

// Wanted is the offset range [Start, End) to read from the log for the next acquisition.
type Wanted struct {
	Start, End int64
	Records    int64 // available records in the range; 0 if there is nothing to read
	Again      bool  // the record at Start is a redelivery
}

// Want returns the range to read in order to acquire up to the given number of records. It covers the lowest available
// offsets below upTo.
func (w *Window) Want(records, upTo int64, rules *settings.Delivery) Wanted {
	var wanted Wanted
	bridged := int64(0)
	add := func(start, end int64) bool {
		end = min(end, upTo, start+records-wanted.Records)
		if wanted.Records == 0 {
			wanted.Start, wanted.End, wanted.Again = start, start, start < w.end
		}
		if bridged += start - wanted.End; end <= start || bridged > maxBridged {
			return false
		}
		wanted.End, wanted.Records = end, wanted.Records+end-start
		return true
	}
	for i := 0; i < len(w.spans) && wanted.Records < w.sizes[available]; i++ {
		if s := &w.spans[i]; s.phase == available && !add(s.start, s.end) {
			return wanted
		}
	}
	add(w.end, w.end+w.room(rules))
	return wanted
}

// room returns how many never-delivered records may be acquired before the unfinished records reach rules.MaxLocks. It
// may be negative.
func (w *Window) room(rules *settings.Delivery) int64 {
	return int64(rules.MaxLocks) - w.sizes[available] - w.sizes[acquired] - w.sizes[dying]
}

// Batch is the range of offsets of a record batch.
type Batch struct{ Start, End int64 }

// Read describes the offsets [Start, End) that were read from the log. Batches lists the deliverable batches. The other
// offsets are gaps, transaction markers or aborted records.
type Read struct {
	Start, End int64
	Batches    []Batch
}

// Request holds the parameters with which a member acquires records.
type Request struct {
	Owner      Owner
	MaxRecords int64
	// BatchSize is the number of records after which an acquired range is split at the next batch boundary. It is ignored
	// if Exact is set.
	BatchSize int64
	// Exact makes MaxRecords a strict limit. Otherwise the acquisition may extend to the end of a batch (KIP-1206).
	Exact bool
	Now   time.Duration
}

// Acquisition is the result of a Request.
type Acquisition struct {
	Ranges  []Range
	Records int64
	// Skipped is true if offsets with nothing to deliver, such as gaps or markers, were marked as done.
	Skipped bool
	// Suspect is true if delivery of these records has failed repeatedly, so the response should include no other records.
	Suspect bool
}

// Acquire locks the lowest available offsets of a read.
func (w *Window) Acquire(read Read, request Request, rules *settings.Delivery) Acquisition {
	p := plan{window: w, request: request, limit: rules.CountLimit, room: w.room(rules), at: max(read.Start, w.start)}
	whole := true
	for i := 0; i < len(read.Batches) && whole; i++ {
		p.skip(read.Batches[i].Start)
		whole = p.take(read.Batches[i])
	}
	if whole {
		p.skip(read.End)
	}
	if len(p.edits) == 0 {
		return Acquisition{}
	}
	w.grow(p.edits[len(p.edits)-1].End)
	w.edit(p.edits, func(i int, s *span) {
		s.cell = cell{phase: done}
		if count := p.edits[i].Count; count > 0 {
			s.cell = cell{phase: acquired, count: count, owner: request.Owner, deadline: request.Now + rules.LockDuration}
		}
	})
	w.counts.Acquired += p.Records
	return p.Acquisition
}

// plan computes which offsets of a read to acquire or skip, without changing the window.
type plan struct {
	Acquisition
	window  *Window
	request Request
	limit   int16
	room    int64
	at      int64
	edits   []Range // the ranges to change; a Count of 0 means that there is nothing to deliver
}

// next advances p.at to the next available offset below end, and returns the range of available offsets with the same
// delivery count that starts there. The range may extend beyond end. ok is false if there is no such offset.
func (p *plan) next(end int64) (run Range, ok bool) {
	for _, s := range p.window.from(p.at) {
		if p.at >= end || s.phase == available {
			return Range{p.at, s.end, s.count}, p.at < end
		}
		p.at = min(s.end, end)
	}
	return Range{p.at, math.MaxInt64, 0}, p.at < end
}

func (p *plan) skip(end int64) {
	for run, ok := p.next(end); ok; run, ok = p.next(end) {
		p.at, p.Skipped = min(run.End, end), true
		p.edits = extend(p.edits, Range{run.Start, p.at, 0})
	}
}

// take acquires records of a batch, and reports whether it took all that were available.
func (p *plan) take(batch Batch) bool {
	before := p.Records
	for run, ok := p.next(batch.End); ok; run, ok = p.next(batch.End) {
		allowed := p.allowance(run, batch, p.Records > before)
		if allowed <= 0 {
			return false
		}
		p.at = min(run.End, batch.End, run.Start+allowed)
		taken := Range{run.Start, p.at, run.Count + 1}
		p.Records += p.at - run.Start
		if run.Start >= p.window.end {
			p.room -= p.at - run.Start
		}
		p.edits = extend(p.edits, taken)
		if n := len(p.Ranges); n > 0 && !p.request.Exact && run.Start == batch.Start &&
			p.Ranges[n-1].End-p.Ranges[n-1].Start >= p.request.BatchSize {
			p.Ranges = append(p.Ranges, taken)
		} else {
			p.Ranges = extend(p.Ranges, taken)
		}
	}
	return true
}

// allowance returns how many records may be acquired from run, a range of available offsets. Once their delivery count
// reaches half the limit, and at least 2, each attempt gets about half as many records as the previous one, and the
// last attempt gets one. This keeps a record that crashes its consumer from using up the delivery attempts of its
// neighbours.
func (p *plan) allowance(run Range, batch Batch, batchStarted bool) int64 {
	halvings := run.Count + 1 - max(2, (p.limit+1)/2)
	if p.Records == 0 && halvings > 0 {
		size := max(run.End-run.Start, batch.End-batch.Start) >> halvings
		if run.Count+1 >= p.limit {
			size = 1
		}
		p.Suspect, p.request.Exact, p.request.MaxRecords = true, true, min(p.request.MaxRecords, max(size, 1))
	}
	if p.Records > 0 && (p.Suspect || halvings > 0) && run.Count+1 != p.Ranges[0].Count {
		return 0
	}
	allowed := min(p.request.MaxRecords, MaxAcquired) - p.Records
	if run.Start >= p.window.end {
		if p.window.end == run.Start && p.room <= 0 {
			return 0
		}
		allowed = min(allowed, p.room)
	}
	if !p.request.Exact && (allowed > 0 || batchStarted) {
		return MaxAcquired - p.Records
	}
	return allowed
}

func extend(ranges []Range, r Range) []Range {
	if last := len(ranges) - 1; last >= 0 && ranges[last].End == r.Start && ranges[last].Count == r.Count {
		ranges[last].End = r.End
		return ranges
	}
	return append(ranges, r)
}
