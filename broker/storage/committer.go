package storage

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/retry"
)

// flushWorkers is how many logs of one directory are flushed at once. The file system's journal and the disk take
// concurrent fsyncs together, which is what makes many partitions cheap; more of them than this gains nothing on one
// disk. A worker that waits for the disk holds a thread.
const flushWorkers = 16

// maxIdleWorkers stay when there is nothing to flush. With two, a single busy log starts no goroutines.
const maxIdleWorkers = 2

// committer flushes the logs of one directory: those that were asked for at once, the others when their time has
// come. Whatever is appended to a log while it is being flushed shares the log's next flush: that is group commit.
type committer struct {
	work  chan struct{} // a token while ready is not empty
	alarm chan struct{} // a token when the earliest deadline has changed
	idle  atomic.Int32  // the workers that wait for a token

	mu    sync.Mutex   // guards the fields below and the queuePlace of all logs of the directory
	ready []*residence // asked for first comes first
	due   deadlines
}

// queuePlace is where a log stands with its committer.
type queuePlace struct {
	ready    bool
	flushing bool
	again    bool // was asked for while it was flushing
	waiting  bool // in due
	deadline time.Time
	index    int // in due
}

func newCommitter() *committer {
	return &committer{work: make(chan struct{}, 1), alarm: make(chan struct{}, 1)}
}

// request has a log flushed as soon as possible.
func (c *committer) request(r *residence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.enqueue(r)
}

// enqueue needs mu.
func (c *committer) enqueue(r *residence) {
	if r.queue.flushing {
		r.queue.again = true
		return
	}
	if r.queue.ready {
		return
	}
	r.queue.ready = true
	c.ready = append(c.ready, r)
	retry.Wake(c.work)
}

// schedule has a log flushed at a deadline, unless that happens earlier anyway.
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

// run flushes until ctx is done. What is still dirty then is left to Manager.Close.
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

// watchDeadlines moves logs whose time has come to the ready ones.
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

// flushReady is one worker. A failed flush has taken its directory offline and told everybody, so the worker goes on:
// what follows is refused at once.
func (c *committer) flushReady(ctx context.Context, group *errgroup.Group) error {
	for c.becomeIdle() {
		select {
		case <-ctx.Done():
			c.idle.Add(-1)
			return nil
		case <-c.work:
		}
		if c.idle.Add(-1) == 0 { // the next log must not wait for this flush
			c.addWorker(ctx, group)
		}
		for r := c.take(); r != nil && ctx.Err() == nil; r = c.take() {
			_ = r.log.Flush() // reported by directory.fail, and to every caller by Log.Err
			c.done(r)
		}
	}
	return nil
}

// becomeIdle counts a worker as idle. It reports false if enough others are, and the worker must end.
func (c *committer) becomeIdle() bool {
	for idle := c.idle.Load(); idle < maxIdleWorkers; idle = c.idle.Load() {
		if c.idle.CompareAndSwap(idle, idle+1) {
			return true
		}
	}
	return false
}

// take removes the first ready log and lets another worker look for the next one.
func (c *committer) take() *residence {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ready) == 0 {
		return nil
	}
	r := c.ready[0]
	copy(c.ready, c.ready[1:]) // short: one entry for each log at most, and workers keep up with them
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

// deadlines is a heap of the logs that wait for their time, earliest first.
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
