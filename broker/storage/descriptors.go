package storage

import (
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// When file descriptors run out, work in progress waits for them: an abandoned flush would block its waiters, and a
// partial rewrite would take its log offline. New client requests that must open or create a segment wait briefly and
// are then rejected, while some descriptors still remain for the work in progress.

// shortageReminder is the minimum interval between warnings about a shortage of descriptors or memory.
const shortageReminder = time.Minute

const (
	// shortageTimeout is how long a request waits during a shortage before it is rejected. Flushes in progress may
	// free descriptors meanwhile.
	shortageTimeout = time.Second
	shortageWait    = 10 * time.Millisecond
)

// shortageRetry tracks one request's shortageTimeout. In the zero value the timeout has not started.
type shortageRetry struct{ end time.Time }

// wait reports whether to retry after err, and sleeps briefly if so. Only a resource shortage is retried, until
// shortageTimeout has passed. No lock may be held.
func (p *shortageRetry) wait(err error) bool {
	if !vfs.Shortage(err) {
		return false
	}
	now := time.Now()
	if p.end.IsZero() {
		p.end = now.Add(shortageTimeout)
	}
	if !now.Before(p.end) {
		return false
	}
	<-time.After(shortageWait)
	return true
}

// relieve logs a resource shortage, closes idle files and memory maps, and reports whether it closed any. If no file is
// idle, it has the journals turn, which releases the segments that rely on them.
func (e *environment) relieve(shortage error) (closed bool) {
	e.tellShortage(shortage)
	closedFiles, closedMaps := e.files.closeIdle(), e.maps.closeIdle()
	if !closedFiles {
		for _, j := range e.journals {
			retry.Wake(j.filling)
		}
	}
	return closedFiles || closedMaps
}

func (e *environment) tellShortage(shortage error) {
	if e.warningDue(&e.shortageTold) {
		e.logger.Warn("out of file descriptors or memory; some requests are rejected until more are available. Raise the "+
			"limit (ulimit -n, LimitNOFILE), or reduce the number of connections and partitions",
			"descriptors", vfs.MaxDescriptors(), "err", shortage)
	}
}

// warningDue rate-limits a warning. It reports whether the warning is due, and if so updates told, the time when it was
// last logged.
func (e *environment) warningDue(told *atomic.Int64) bool {
	now, last := time.Now().UnixNano(), told.Load()
	return (last == 0 || now-last >= int64(shortageReminder)) && told.CompareAndSwap(last, now)
}

// postponed logs why a flush was postponed, and closes idle files if the reason is a shortage.
func (e *environment) postponed(reason error) {
	if vfs.Shortage(reason) {
		e.relieve(reason)
	}
	if first := e.warningDue(&e.postponementTold); first {
		e.logger.Warn("failed to flush produced records, retrying", "err", reason)
	}
}

// mayOpen returns a vfs.Shortage error if, even after idle files are closed, the only file descriptors left are those
// reserved for work in progress.
func (e *environment) mayOpen() error {
	for {
		err := e.fewDescriptors()
		if err == nil || !e.relieve(err) {
			return err
		}
	}
}

// openNew opens a file for a new request. It fails instead of waiting if descriptors are scarce.
func (e *environment) openNew(open func(name string) (vfs.File, error), name string) (vfs.File, error) {
	if err := e.mayOpen(); err != nil {
		return nil, err
	}
	for {
		file, err := open(name)
		if !vfs.Shortage(err) || !e.relieve(err) {
			return file, err
		}
	}
}
