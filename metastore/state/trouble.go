package state

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"
)

const (
	// troubleReminder is how often a persistent flush failure is logged.
	troubleReminder = time.Minute
	// troubleShown is how long a failure must last before Trouble reports it.
	troubleShown = 5 * time.Second

	retryMin = 10 * time.Millisecond
	retryMax = time.Second
)

// trouble tracks failed flushes and compactions, and the file operations that retryingFS repeats. Pebble retries a
// flush or compaction immediately and forever. Meanwhile commits continue until the memtables are full, and then block.
type trouble struct {
	dir    string
	logger *slog.Logger
	fatal  *fatalError

	mu    sync.Mutex // guards the fields below
	err   error      // the last failure; nil after a success
	since time.Time
	told  time.Time
	retry time.Duration // backoff before the next attempt
}

// failed records a failed attempt, increases the backoff, and logs the error at most once per troubleReminder. EIO and
// EROFS are fatal, because the metadata cannot move to another disk.
func (t *trouble) failed(err error) {
	now := time.Now()
	t.mu.Lock()
	if t.err == nil {
		t.since = now
	}
	t.err = err
	t.retry = min(max(2*t.retry, retryMin), retryMax)
	tell := t.told.IsZero() || now.Sub(t.told) >= troubleReminder
	if tell {
		t.told = now
	}
	lasts := now.Sub(t.since)
	t.mu.Unlock()
	if tell {
		t.logger.Error("failed to flush database, retrying; metadata changes will soon block",
			"directory", t.dir, "err", err, "lasts", lasts.Round(time.Second))
	}
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		t.fatal.set(err)
	}
}

// passed records a successful write.
func (t *trouble) passed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil && !t.told.Before(t.since) {
		t.logger.Info("database flushes succeed again", "directory", t.dir)
	}
	t.err, t.retry = nil, 0
}

// pause sleeps for the current backoff.
func (t *trouble) pause() {
	t.mu.Lock()
	retry := t.retry
	t.mu.Unlock()
	if retry > 0 {
		<-time.After(retry)
	}
}

// lasting returns the failure if it has lasted for troubleShown.
func (t *trouble) lasting() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil || time.Since(t.since) < troubleShown {
		return nil
	}
	return fmt.Errorf("the database in %s has failed to flush since %s: %w",
		t.dir, t.since.Format(time.RFC3339), t.err)
}

// Trouble returns the error that has kept the database from writing for a while, or nil. The database keeps retrying.
// Commits may block meanwhile, but none is lost.
func (db *DB) Trouble() error { return db.trouble.lasting() }
