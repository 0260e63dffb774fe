package compaction

import (
	"cmp"
	"fmt"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// Status is the compaction status of a log.
type Status struct {
	Waiting bool // true if a pass requested through Compact is pending or still running
	Running bool
	Failure error // why the log is uncleanable, or nil
	// The transient error that interrupted the last pass or prevents reading the remote copy's state, or the
	// LogState.Blocked that has left a requested pass unfinished, or nil.
	BrokenOff  error
	Stats      Stats // the progress of the current or last pass
	Passes     int64 // completed passes over the local and the remote copy since the broker started
	LastPassAt int64 // end of the last completed pass in Unix ms; −1 if none has completed since the broker started
	DirtyRatio float64
	DirtyBytes int64 // bytes that could be cleaned now
	// How long a record has been waiting beyond max.compaction.lag.ms; 0 while compaction is forbidden or deferred.
	DelayMs int64
}

// Status returns the compaction status of a log, combined over its copies.
func (c *Cleaner) Status(tp kafka.TopicPartition) (Status, error) {
	logs := c.options.Find(tp)
	if len(logs) == 0 {
		return Status{}, fmt.Errorf("%s: %w", tp, ErrNotCompacted)
	}
	status, err := c.statusOf(target{tp, storage.LocalCopy}, logs[storage.LocalCopy])
	if err != nil {
		return Status{}, err
	}
	for i, log := range logs[1:] {
		other, err := c.statusOf(target{tp, storage.Copy(i + 1)}, log)
		if err != nil { // the object store is unavailable, but the local copy is still cleaned
			other.BrokenOff = cmp.Or(other.BrokenOff, err)
		}
		status = status.with(other)
	}
	return status, nil
}

// SetAside returns the uncleanable logs and their errors. It does not access the logs.
func (c *Cleaner) SetAside() map[kafka.TopicPartition]error {
	c.mu.Lock()
	defer c.mu.Unlock()
	reasons := map[kafka.TopicPartition]error{}
	for at, job := range c.jobs {
		if job.failure != nil {
			reasons[at.tp] = job.failure
		}
	}
	return reasons
}

// Cleans reports whether a pass over the remote copy of a log is running. It does not access the log.
func (c *Cleaner) Cleans(tp kafka.TopicPartition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.job(target{tp, storage.RemoteCopy}).cleaning
}

// with combines the statuses of two copies of a log. Stats comes from the copy with a running pass, or else from the
// copy that was cleaned most recently.
func (s Status) with(other Status) Status {
	both := s
	if other.Running && !s.Running || other.Running == s.Running && other.LastPassAt > s.LastPassAt {
		both = other
	}
	both.Waiting, both.Running = s.Waiting || other.Waiting, s.Running || other.Running
	both.Failure, both.BrokenOff = cmp.Or(s.Failure, other.Failure), cmp.Or(s.BrokenOff, other.BrokenOff)
	both.Passes, both.LastPassAt = s.Passes+other.Passes, max(s.LastPassAt, other.LastPassAt)
	both.DirtyRatio, both.DirtyBytes = max(s.DirtyRatio, other.DirtyRatio), s.DirtyBytes+other.DirtyBytes
	both.DelayMs = max(s.DelayMs, other.DelayMs)
	return both
}

// statusOf returns the status of one copy. On an error, only the fields that come from its job are valid.
func (c *Cleaner) statusOf(at target, log Log) (Status, error) {
	state, err := log.State()
	assessed := assess(state, c.options.Now().UnixMilli())
	c.mu.Lock()
	defer c.mu.Unlock()
	job := c.job(at)
	status := Status{
		Waiting: job.forced && (job.cleaning || assessed.HasWork() || assessed.Awaited), Running: job.cleaning,
		Failure: job.failure, BrokenOff: job.lastInterruption,
		Stats: job.stats, Passes: job.passes, LastPassAt: -1,
		DirtyRatio: assessed.Ratio(), DirtyBytes: assessed.CleanableBytes,
		DelayMs: assessed.DelayMs,
	}
	if status.BrokenOff == nil && !status.Waiting && (job.forced || job.unfinished) {
		status.BrokenOff = state.Blocked
	}
	if state.Held || state.Deferred {
		status.DelayMs, status.Waiting = 0, status.Waiting && !state.Held
	}
	if !job.cleanedAt.IsZero() {
		status.LastPassAt = job.cleanedAt.UnixMilli()
	}
	return status, err
}
