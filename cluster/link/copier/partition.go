package copier

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/retry"
)

// The bounds of the exponential backoff before a failed partition is compared with the source again. A successful fetch
// resets it.
const minBackoff, maxBackoff = 20 * time.Millisecond, 30 * time.Second

// firstContact is how soon after a link's creation a leader must start to copy for the source's log start offset to
// count as the initial one. A leader that starts later cannot tell what the source has deleted in the meantime. If its
// log is empty, it reports all offsets below the source's log start offset as a gap.
const firstContact = time.Minute

// stopError is an error that stops the copying of a partition until the next leader epoch, because a retry would not
// help. code is one of the Stop constants of package image.
type stopError struct{ code, reason string }

func (e *stopError) Error() string { return e.reason }

func stopf(code, format string, args ...any) *stopError {
	return &stopError{code, fmt.Sprintf(format, args...)}
}

// totals holds a partition's count of copied bytes and its recent events. They carry over to new leader epochs for as
// long as this broker keeps copying the partition.
type totals struct {
	bytes atomic.Int64

	mu     sync.Mutex   // guards the field below; no other lock is taken under it
	events []link.Event // elements are never modified, so reports can share the slice
}

// maxEvents is how many of a partition's latest events are kept for its report. All events are also logged.
const maxEvents = 4

func (p *partition) noteEvent(kind string, start, end int64) {
	t := p.totals
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, link.Event{
		Kind: kind, Range: link.Range{TopicPartition: p.TopicPartition(), Start: start, End: end}, At: p.Local.NowMs(),
	})
	t.events = t.events[max(len(t.events)-maxEvents, 0):]
}

// partition is the state of copying one partition during one local leader epoch.
type partition struct {
	replica.Copy
	task   *task
	totals *totals
	// writing is a semaphore held while a stream processes a response, so that a comparison never sees a log that is still
	// being appended to.
	writing       chan struct{}
	followedStart int64        // the last log start offset taken from the source; only task.followStarts uses it
	holeEnd       atomic.Int64 // where the source's records begin, if that is known to be above its log start offset
	overlapAt     atomic.Int64 // a local log end offset that was found to be inside a batch of the source
	created       time.Time
	remoteWitness record.Batch // a batch header cached from the bucket; only comparisons use it

	mu sync.Mutex // guards the fields below; acquire it before task.mu and broker.mu
	progress
	stream    *stream // the current fetch from the source; nil during a comparison, a backoff or a stop
	comparing bool
	closed    bool
	stopped   *stopError
	waiting   string
	retryAt   time.Time
	backoff   time.Duration
	// epochAheadSince is when the log was first seen to have a newer leader epoch than the source.
	epochAheadSince time.Time
	// readLifeMs is the source's delete.retention.ms as a comparison read it at readLifeAt.
	readLifeMs int64
	readLifeAt time.Time
}

// progress tracks how far the copy is behind the source. It carries over to the next leader epoch on this broker.
type progress struct {
	// The source's log start offset and high watermark; sourceEnd is -1 before the first contact.
	sourceStart, sourceEnd int64
	begun, contact         time.Time // when copying began, and when the source last responded
	// caughtUp is the latest time for which the log holds every record that the source had then. target is the source's
	// end offset at the time targetAt. When the log reaches target, caughtUp advances to targetAt.
	caughtUp, targetAt time.Time
	target             int64
	historyEnd         int64 // the log end offset when the copy first caught up
	// When the log was last seen empty or, without --keep, holding only records that the source has deleted.
	emptyAt time.Time
	// firstStart is the source's log start offset when the topic was linked; offsets below it are not reported as a gap.
	// It is -1 until the first successful comparison, or 0 if this leader started too late to know it: see firstContact.
	firstStart int64
	firstEnd   int64 // the log end offset when this broker began to copy
	// compactedEnd is the end of the last range that was reported as compacted.
	compactedEnd int64
	advanced     time.Time // when batches were last appended
	// highWatermark is the last observed local high watermark. uncommittedSince is the time since which it has been stuck
	// below the log end offset, or zero.
	highWatermark    int64
	uncommittedSince time.Time
}

func newPartition(t *task, current replica.Copy, before *partition) *partition {
	p := &partition{Copy: current, task: t, totals: &totals{}, writing: make(chan struct{}, 1), created: time.Now()}
	p.progress = progress{sourceEnd: -1, begun: time.Now(), firstStart: -1, firstEnd: current.Local.EndOffset()}
	since := current.Link.LinkedAt
	if of, found := t.options.Metadata.Image().Link(t.name); found && !current.Link.CopiedAgain {
		// A topic that was linked after the link's creation may have existed at the source long before.
		since = min(since, of.CreatedAt)
	}
	if current.Local.NowMs()-since > firstContact.Milliseconds() {
		p.firstStart = 0
	}
	if before != nil {
		before.mu.Lock()
		p.totals, p.progress = before.totals, before.progress
		before.mu.Unlock()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[p], t.sorted = struct{}{}, nil
	return p
}

func (p *partition) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.endStream()
	p.task.mu.Lock()
	defer p.task.mu.Unlock()
	delete(p.task.partitions, p)
	p.task.sorted = nil
}

// endStream ends the partition's current stream. The caller must hold mu.
func (p *partition) endStream() {
	if s := p.stream; s != nil {
		p.noteIdle()
		p.stream = nil
		p.SetSourceEnd(nil)
		p.task.tellFetcher(s, false)
	}
}

// noteIdle advances the partition's contact time to the source broker's last response, and also caughtUp if the log has
// reached the source's end. This is needed because incremental fetch responses omit unchanged partitions. The caller
// must hold mu.
func (p *partition) noteIdle() {
	s := p.stream
	if s == nil {
		return
	}
	contact := s.broker.state().contact
	p.contact = later(p.contact, contact)
	if end := p.Local.EndOffset(); s.verified && end >= p.sourceEnd {
		if p.caughtUp.IsZero() { // the log has just caught up, and noteCopied has not run yet
			p.historyEnd = end
		}
		p.caughtUp = later(p.caughtUp, contact)
	}
}

// fail ends a stream, or a comparison if s is nil. A *stopError stops the partition, and any other error is retried.
func (p *partition) fail(s *stream, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.stream != s {
		return
	}
	p.endStream()
	p.comparing = false
	if errors.As(err, &p.stopped) {
		p.waiting = ""
		p.ReleaseUploads()
		p.task.logger.Error("stopped copying a linked partition", "partition", p.TopicPartition().String(), "err", err)
		return
	}
	p.backoff = min(max(2*p.backoff, minBackoff), maxBackoff)
	p.waiting, p.retryAt = err.Error(), time.Now().Add(p.backoff)
	if p.backoff == maxBackoff {
		if allowed, suppressed := p.task.warnings.Allow(); allowed {
			p.task.logger.Warn("failed to copy a linked partition, retrying", "partition", p.TopicPartition().String(),
				"suppressed", suppressed, "err", err)
		}
	}
	retry.Wake(p.task.wake)
}

// beginComparison reports whether the partition is due for a comparison with the source, and if so marks it as being
// compared. Otherwise it returns how long to wait. A partition that is almost due counts as due, so that partitions
// that failed together share their requests.
func (p *partition) beginComparison(now time.Time) (due bool, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.stopped != nil || p.stream != nil || p.comparing {
		return false, idleRound
	}
	if wait = p.retryAt.Sub(now); wait > p.backoff/4 {
		return false, wait
	}
	p.comparing = true
	return true, idleRound
}
