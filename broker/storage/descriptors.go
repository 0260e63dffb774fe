package storage

import (
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// What has begun waits until there are descriptors: a flush that gave up would leave others waiting, and half a rewrite
// would take its log offline. What a client asks for anew waits for a moment and is refused then, while there are still
// some left for the rest: a segment to read from, to append to, or to begin.

// shortageReminder is how often it is said that descriptors or memory are lacking.
const shortageReminder = time.Minute

const (
	// shortagePatience is how long a request is held back before it is refused: flushes that are under way give
	// descriptors back.
	shortagePatience = time.Second
	shortageWait     = 10 * time.Millisecond
)

// patience is what is left of it for one request. The zero value is all.
type patience struct{ end time.Time }

// wait holds up whoever has failed with an error, and reports whether to try again. No lock may be held.
func (p *patience) wait(err error) bool {
	if !vfs.Shortage(err) {
		return false
	}
	now := time.Now()
	if p.end.IsZero() {
		p.end = now.Add(shortagePatience)
	}
	if !now.Before(p.end) {
		return false
	}
	<-time.After(shortageWait)
	return true
}

// relieve closes files and maps that nobody uses at the moment, and tells the operator what is lacking.
func (e *environment) relieve(shortage error) (closed bool) {
	e.tellShortage(shortage)
	closedFiles, closedMaps := e.files.closeIdle(), e.maps.closeIdle()
	return closedFiles || closedMaps
}

func (e *environment) tellShortage(shortage error) {
	if e.tellNow(&e.shortageTold) {
		e.logger.Warn("out of file descriptors or memory; some requests are rejected until more are available. Raise the "+
			"limit (ulimit -n, LimitNOFILE), or reduce the number of connections and partitions",
			"descriptors", vfs.MaxDescriptors(), "err", shortage)
	}
}

// tellNow reports whether it is time to say something that was last said at told.
func (e *environment) tellNow(told *atomic.Int64) bool {
	now, last := time.Now().UnixNano(), told.Load()
	return (last == 0 || now-last >= int64(shortageReminder)) && told.CompareAndSwap(last, now)
}

// postponed notes why a flush has to wait.
func (e *environment) postponed(reason error) {
	if vfs.Shortage(reason) {
		e.relieve(reason)
	}
	if first := e.tellNow(&e.postponementTold); first {
		e.logger.Warn("failed to flush produced records, retrying", "err", reason)
	}
}

// mayOpen is an error, and a Shortage, if the descriptors that are left are needed for what has begun.
func (e *environment) mayOpen() error {
	for {
		err := e.fewDescriptors()
		if err == nil || !e.relieve(err) {
			return err
		}
	}
}

// openNew opens a file for something that can be refused.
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
