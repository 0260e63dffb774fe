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
	// troubleReminder is how often it is said that a database cannot write out what is in memory.
	troubleReminder = time.Minute
	// troubleShown is how long that may last until Trouble tells: what passes at once is nobody's business.
	troubleShown = 5 * time.Second

	retryMin = 10 * time.Millisecond
	retryMax = time.Second
)

// trouble is what keeps a database from writing out what is in memory. Pebble tries that again at once and for ever;
// meanwhile commits go on until memory is full, and then they wait.
type trouble struct {
	dir    string
	logger *slog.Logger
	fatal  *fatalError

	mu    sync.Mutex // guards the fields below
	err   error      // nil: all is well
	since time.Time
	told  time.Time
	retry time.Duration // before the next attempt
}

// failed notes an attempt that has failed. A disk that fails is the end: there is no other for the metadata.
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

// passed notes that something could be written.
func (t *trouble) passed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil && !t.told.Before(t.since) {
		t.logger.Info("database flushes succeed again", "directory", t.dir)
	}
	t.err, t.retry = nil, 0
}

// pause keeps the next attempt from following at once.
func (t *trouble) pause() {
	t.mu.Lock()
	retry := t.retry
	t.mu.Unlock()
	if retry > 0 {
		<-time.After(retry)
	}
}

// lasting is the trouble if it does not pass quickly.
func (t *trouble) lasting() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil || time.Since(t.since) < troubleShown {
		return nil
	}
	return fmt.Errorf("the database in %s has failed to flush since %s: %w",
		t.dir, t.since.Format(time.RFC3339), t.err)
}

// Trouble is why the database has not been able to write for a while, or nil. It goes on trying; commits may wait for
// that, and none is lost.
func (db *DB) Trouble() error { return db.trouble.lasting() }
