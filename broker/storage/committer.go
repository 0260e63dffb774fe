package storage

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
)

// flushWorkers limits concurrent flushes in one log directory. The file system and the disk batch concurrent fsyncs,
// which makes many partitions cheap. More workers gain nothing on one disk, and each blocked one holds a thread.
const flushWorkers = 16

// maxIdleWorkers is the number of workers kept when idle. With two, a single busy log starts no goroutines.
const maxIdleWorkers = 2

// committer flushes the logs of one log directory, either on request or at a deadline. All appends that arrive during
// a flush share the log's next flush (group commit).
type committer struct {
	work  chan struct{} // signals that ready is not empty
	alarm chan struct{} // signals that the earliest deadline has changed
	idle  atomic.Int32  // number of workers waiting on work
	steps chan struct{} // holds a token for each running step of writeBack
	// roundDue signals that the journal has work; see rounds.go.
	roundDue chan struct{}
	// writeStep is vfs.WriteBack, which tests replace.
	writeStep func(file vfs.File, position, length int64) error

	mu    sync.Mutex   // guards the fields below and the queuePlace of all logs of the directory
	ready []*residence // logs to flush now, in request order
	due   deadlines
	// round has the logs of the journal's next round, at whose end roundEnd is closed. That is nil without a journal.
	round    []*residence
	roundEnd chan struct{}
}

// queuePlace is a log's state in the committer's queues.
type queuePlace struct {
	ready    bool
	flushing bool
	again    bool // another flush was requested during the current one
	waiting  bool // the log is in committer.due
	deadline time.Time
	index    int // position in committer.due
}

func newCommitter() *committer {
	return &committer{
		work: make(chan struct{}, 1), alarm: make(chan struct{}, 1), steps: make(chan struct{}, writeBackSteps),
		writeStep: vfs.WriteBack, roundDue: make(chan struct{}, 1),
	}
}

// writeBackSteps limits the concurrent steps of writeBack. With two, the disk has work while a step begins.
const writeBackSteps = 2

// maxPacedAge is the age of a log's oldest unflushed record from which its flush no longer waits for a turn. On a disk
// with high latency, writeBackSteps may carry less than the appends. The waiting flushes would then occupy all workers,
// and delay those that producers wait for.
const maxPacedAge = 3 * soonFlushDelay

// writeBack writes a range of a file to the disk in steps, which all logs of the directory take in turn. That keeps the
// disk's queue short. ext4 reads block bitmaps while it holds the lock of the file that it flushes, so appends to that
// file wait as long as the queue is. It leaves the rest to the sync if it gets no turn by the deadline. An error counts
// as a failed sync.
func (c *committer) writeBack(file vfs.File, from, to int64, deadline time.Time) (err error) {
	for at := from; at < to && err == nil && c.takeTurn(deadline); at += soonFlushBytes {
		err = c.writeStep(file, at, min(to-at, soonFlushBytes))
		<-c.steps
	}
	return err
}

// takeTurn puts a token into c.steps, and reports whether it could. It waits only until the deadline.
func (c *committer) takeTurn(deadline time.Time) bool {
	select {
	case c.steps <- struct{}{}:
		return true
	default:
	}
	select {
	case c.steps <- struct{}{}:
		return true
	case <-time.After(time.Until(deadline)):
		return false
	}
}

// request queues a log to be flushed as soon as possible.
func (c *committer) request(r *residence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.enqueue(r)
}

// enqueue adds a log to the journal's next round or the ready queue. If the log is being flushed, it requests another
// flush. c.mu must be held.
func (c *committer) enqueue(r *residence) {
	if r.queue.flushing {
		r.queue.again = true
		return
	}
	if r.queue.ready {
		return
	}
	r.queue.ready = true
	if c.roundEnd != nil {
		c.round = append(c.round, r)
		retry.Wake(c.roundDue)
		return
	}
	c.ready = append(c.ready, r)
	retry.Wake(c.work)
}

// schedule queues a log to be flushed at a deadline, unless an earlier flush is pending.
func (c *committer) schedule(r *residence, deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case r.queue.ready || r.queue.waiting && !deadline.Before(r.queue.deadline):
		return
	case r.queue.waiting:
		r.queue.deadline = deadline
		heap.Fix(&c.due, r.queue.index)
	default:
		r.queue.deadline, r.queue.waiting = deadline, true
		heap.Push(&c.due, r)
	}
	if c.due[0] == r {
		retry.Wake(c.alarm)
	}
}

// run flushes logs until ctx is done. Manager.Close flushes any remaining data.
func (c *committer) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(1 + flushWorkers)
	group.Go(func() error { return c.watchDeadlines(ctx) })
	c.addWorker(ctx, group)
	return group.Wait()
}

// addWorker starts a flush worker, unless the group is at its limit.
func (c *committer) addWorker(ctx context.Context, group *errgroup.Group) {
	group.TryGo(func() error { return c.flushReady(ctx, group) })
}

// watchDeadlines moves logs to the ready queue when their deadlines expire.
func (c *committer) watchDeadlines(ctx context.Context) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		if next, found := c.expireDeadlines(time.Now()); found {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.alarm:
		case <-timer.C:
		}
	}
}

func (c *committer) expireDeadlines(now time.Time) (next time.Time, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.due) > 0 {
		r := c.due[0]
		if r.queue.deadline.After(now) {
			return r.queue.deadline, true
		}
		heap.Pop(&c.due)
		r.queue.waiting = false
		c.enqueue(r)
	}
	return time.Time{}, false
}

// flushReady runs one flush worker. It continues after a failed flush, because Flush has already either scheduled a
// retry or taken the log or its log directory offline.
func (c *committer) flushReady(ctx context.Context, group *errgroup.Group) error {
	for c.becomeIdle() {
		select {
		case <-ctx.Done():
			c.idle.Add(-1)
			return nil
		case <-c.work:
		}
		if c.idle.Add(-1) == 0 { // keep a worker idle, so that the next log need not wait for this flush
			c.addWorker(ctx, group)
		}
		for r := c.take(); r != nil && ctx.Err() == nil; r = c.take() {
			_ = r.log.flushSegments() // it handles its own failures, by scheduling a retry or taking the log offline
			c.done(r)
		}
	}
	return nil
}

// becomeIdle counts a worker as idle. It returns false if maxIdleWorkers are already idle; the worker must then exit.
func (c *committer) becomeIdle() bool {
	for idle := c.idle.Load(); idle < maxIdleWorkers; idle = c.idle.Load() {
		if c.idle.CompareAndSwap(idle, idle+1) {
			return true
		}
	}
	return false
}

// take dequeues the first ready log and marks it as flushing, or returns nil. If more logs are ready, it wakes another
// worker.
func (c *committer) take() *residence {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ready) == 0 {
		return nil
	}
	r := c.ready[0]
	copy(c.ready, c.ready[1:]) // cheap: at most one entry per log, and usually few
	c.ready[len(c.ready)-1] = nil
	c.ready = c.ready[:len(c.ready)-1]
	r.queue.ready, r.queue.flushing = false, true
	if len(c.ready) > 0 {
		retry.Wake(c.work)
	}
	return r
}

func (c *committer) done(r *residence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.queue.flushing = false
	if r.queue.again {
		r.queue.again = false
		c.enqueue(r)
	}
}

// deadlines is a heap of the logs with a scheduled flush, earliest deadline first.
type deadlines []*residence

func (d deadlines) Len() int           { return len(d) }
func (d deadlines) Less(i, j int) bool { return d[i].queue.deadline.Before(d[j].queue.deadline) }

func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].queue.index, d[j].queue.index = i, j
}

func (d *deadlines) Push(x any) {
	r := x.(*residence)
	r.queue.index = len(*d)
	*d = append(*d, r)
}

func (d *deadlines) Pop() any {
	last := len(*d) - 1
	r := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	return r
}
