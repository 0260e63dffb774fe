package storage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// minScrubRate is the lowest rate of a periodic scrub, in bytes per second. It lets a broker with little data
	// finish early.
	minScrubRate = 1 << 20
	// maxScrubFindings is the maximum length of ScrubStatus.Findings.
	maxScrubFindings = 100
)

// Scrubber reads the sealed segments of a broker in the background, to find corruption while another copy is intact.
//
// A segment is due two thirds of the interval after its last check, which the state database remembers. The scrubber
// looks for due segments at least 24 times per interval, and reads at a rate that would cover all segments in a quarter
// of the interval.
type Scrubber struct {
	logs     *Manager
	interval time.Duration
	wake     chan struct{}

	mu        sync.Mutex // guards the fields below; no other lock is taken under it
	status    ScrubStatus
	interrupt context.CancelFunc // cancels the running periodic scrub
}

// ScrubStatus describes the last requested scrub.
type ScrubStatus struct {
	RequestedAt         int64 // Unix ms; 0 if no scrub was requested since the broker started
	Running             bool
	Bytes, CheckedBytes int64
	Failed              int       // number of segments that failed the check, plus offline logs and log directories
	Findings            []Damaged // the first maxScrubFindings failures
}

// NewScrubber returns a scrubber that checks each sealed segment at least once per interval. With an interval of 0, it
// only serves requests and rechecks segments that were found corrupt.
func NewScrubber(logs *Manager, interval time.Duration) *Scrubber {
	return &Scrubber{logs: logs, interval: interval, wake: make(chan struct{}, 1), interrupt: func() {}}
}

// Request starts a scrub of all sealed segments, as fast as live traffic allows. It interrupts a periodic scrub, and
// does nothing if a requested scrub is already running.
func (c *Scrubber) Request() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.status.Running {
		c.status = ScrubStatus{RequestedAt: c.logs.env.now().UnixMilli(), Running: true}
		c.interrupt()
		retry.Wake(c.wake)
	}
}

// Status returns the progress of the last request.
func (c *Scrubber) Status() ScrubStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// Run scrubs until ctx ends.
func (c *Scrubber) Run(ctx context.Context) error {
	pause := time.Hour
	if c.interval > 0 {
		pause = max(time.Second, min(pause, c.interval/24))
	}
	for {
		periodic, cancel := context.WithCancel(ctx)
		c.mu.Lock()
		c.interrupt = cancel
		c.mu.Unlock()
		if c.Status().Running {
			c.scrubAll(ctx)
		} else {
			c.scrubDue(periodic)
		}
		cancel()
		if retry.SleepUntil(ctx, pause, c.wake) != nil {
			return nil
		}
	}
}

// scrubJob is a segment that is queued for a scrub. It identifies the segment by its offsets, because the segment may
// be rewritten or moved while it waits.
type scrubJob struct {
	log                   *Log
	baseOffset, endOffset int64
	size, checkedAt       int64
}

// sealed returns the sealed segments that are due, least recently checked first, and the total size of all sealed
// segments.
func (c *Scrubber) sealed(due func(checkedAt int64) bool) (jobs []scrubJob, total int64) {
	for _, l := range c.logs.Logs() {
		segments := l.currentSegments()
		for i := 0; i < len(segments)-1 && l.Err() == nil; i++ {
			s := segments[i]
			job := scrubJob{log: l, baseOffset: s.baseOffset, endOffset: segments[i+1].baseOffset, size: s.state.Size}
			if saved := s.checked.Load(); saved != nil {
				job.checkedAt = saved.CheckedAt
			}
			total += job.size
			if due(job.checkedAt) {
				jobs = append(jobs, job)
			}
		}
	}
	slices.SortStableFunc(jobs, func(a, b scrubJob) int { return cmp.Compare(a.checkedAt, b.checkedAt) })
	return jobs, total
}

func (c *Scrubber) scrubDue(ctx context.Context) {
	now, after := c.logs.env.now().UnixMilli(), c.interval.Milliseconds()*2/3
	jobs, total := c.sealed(func(checkedAt int64) bool {
		return checkedAt == foundCorrupt || c.interval > 0 && (now-checkedAt >= after || checkedAt > now+after)
	})
	pace := limit.NewBytes(max(minScrubRate, 4*float64(total)/max(1, c.interval.Seconds())))
	for i := 0; i < len(jobs) && ctx.Err() == nil; i++ {
		_ = jobs[i].run(ctx, func(bytes int64) { // the error can be dropped: run records any corruption in the Log
			if jobs[i].checkedAt != foundCorrupt { // recheck corrupt segments promptly after a restart
				_, _ = pace.Spend(ctx, bytes)
			}
		})
	}
}

func (c *Scrubber) scrubAll(ctx context.Context) {
	update := func(change func(*ScrubStatus)) {
		c.mu.Lock()
		defer c.mu.Unlock()
		change(&c.status)
	}
	jobs, total := c.sealed(func(int64) bool { return true })
	update(func(s *ScrubStatus) { s.Bytes = total })
	for _, job := range jobs {
		err := job.run(ctx, func(int64) {})
		if ctx.Err() != nil {
			return
		}
		update(func(s *ScrubStatus) {
			s.CheckedBytes += job.size
			s.add(Damaged{Partition: job.log.topicPartition, BaseOffset: job.baseOffset, EndOffset: job.endOffset, Err: err})
		})
	}
	logs, offline, dirs := c.logs.Logs(), c.logs.OfflineLogs(), c.logs.Directories()
	update(func(s *ScrubStatus) {
		for _, dir := range dirs {
			s.add(Damaged{Err: dir.Err})
		}
		for _, l := range logs {
			s.add(Damaged{Partition: l.topicPartition, Err: l.Err()})
		}
		for _, l := range offline {
			s.add(Damaged{Partition: l.TopicPartition, Err: l.Err})
		}
		s.Running = false
	})
}

func (s *ScrubStatus) add(found Damaged) {
	if found.Err == nil {
		return
	}
	s.Failed++
	if len(s.Findings) < maxScrubFindings {
		s.Findings = append(s.Findings, found)
	}
}

// run scrubs the segment. It returns nil if the segment is intact or no longer exists, or if its log is closed or
// offline. Before reading each chunk it calls pause with the chunk's size, for rate limiting.
func (j *scrubJob) run(ctx context.Context, pause func(bytes int64)) error {
	l, repeated := j.log, false
	for {
		view, err := l.sealedView(j.baseOffset)
		if err != nil {
			return nil
		}
		if err = view.scrub(ctx, pause); err == nil || ctx.Err() != nil {
			return err
		}
		if !l.has(view.segment) || errors.Is(err, errSegmentRemoved) {
			continue
		}
		if l.noteDamage(view.segment, err) {
			return err
		}
		if errors.Is(err, syscall.EIO) && !repeated && retry.Sleep(ctx, unreadableAfter) == nil {
			repeated = true
			continue
		}
		l.env.logger.Warn("failed to scrub a segment", "segment", view.segment.path(logSuffix), "err", err)
		return err
	}
}
