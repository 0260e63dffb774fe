package upload

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/tiering/pack"
)

const (
	// behindAfter is the time waiting for upload after which a segment in a backlog is uploaded without packing. Packing
	// takes CPU time, and must not delay getting records into the bucket.
	behindAfter = 30 * time.Second
	// burstBehindAfter is used instead of behindAfter when no later segment of the partition is sealed. It is longer
	// because partitions that roll at the same time queue up even if uploads keep pace overall: at 10% of upload capacity,
	// an hour's worth of segments takes six minutes.
	burstBehindAfter = 10 * time.Minute
	// maxWaiting limits the length of packing.waiting. Further segments extend its last entry.
	maxWaiting = 1024
)

// packing is the state that a Task uses to decide whether to pack a segment.
type packing struct {
	mu             sync.Mutex // guards the fields below
	waiting        []waitingRange
	incompressible bool // true if the last object did not compress
	urgent         bool // use behindAfter even without a backlog, until the next commit
}

// waitingRange records when the segments up to offset end became ready for upload.
type waitingRange struct {
	end   int64
	since time.Time
}

// planned notes that the segments up to an offset are ready for upload.
func (p *packing) planned(end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch n := len(p.waiting); {
	case n > 0 && end <= p.waiting[n-1].end:
	case n == maxWaiting:
		p.waiting[n-1].end = end
	default:
		p.waiting = append(p.waiting, waitingRange{end, time.Now()})
	}
}

// committed drops the waiting ranges up to offset end, and clears urgent.
func (p *packing) committed(end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = slices.DeleteFunc(p.waiting, func(r waitingRange) bool { return r.end <= end })
	p.urgent = false
}

// hurry makes segments skip packing after behindAfter instead of burstBehindAfter, until the next commit. It is called
// after a failed upload, and for a deleted topic.
func (p *packing) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.urgent = true
}

// hints returns the packing hints for a job. nextSealed is the end of the next sealed segment, or 0.
func (p *packing) hints(job Job, nextSealed int64) pack.Hints {
	p.mu.Lock()
	defer p.mu.Unlock()
	timeout := burstBehindAfter
	if p.urgent || nextSealed > 0 {
		timeout = behindAfter
	}
	i := slices.IndexFunc(p.waiting, func(r waitingRange) bool { return r.end >= job.EndOffset })
	hints := pack.Hints{Incompressible: p.incompressible}
	if i >= 0 {
		hints.Behind, hints.Hurried = time.Since(p.waiting[i].since) > timeout, p.waiting[i].since.Add(timeout/2)
	}
	return hints
}

// prepare packs an object if appropriate and sets its put options. If packing is skipped, it records the offsets for
// later packing.
func (t *Task) prepare(ctx context.Context, log *storage.Log, plain source, job Job) source {
	// An object that takes too long to pack is uploaded unpacked.
	ctx, cancel := context.WithTimeout(ctx, t.options.Deadline)
	defer cancel()
	hints := t.packing.hints(job, firstSealed(log.Segments(), job.EndOffset))
	prepared := t.options.Packer.Prepare(ctx, plain.object, hints)
	if prepared.Tail.Unfinished {
		t.options.Packer.Postponed().AddUnfinished(t.partition.ID, job.BaseOffset, job.EndOffset)
	}
	if prepared.Skipped {
		t.options.Packer.Postponed().Add(t.partition.ID, job.BaseOffset, job.EndOffset)
	} else {
		t.packing.mu.Lock()
		t.packing.incompressible = prepared.Incompressible
		t.packing.mu.Unlock()
	}
	return source{object: prepared.Object, options: prepared.Options, release: func() {
		prepared.Release()
		plain.release()
	}}
}
