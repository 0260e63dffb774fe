package storage

import (
	"context"

	"github.com/firnlog/firn/internal/retry"
)

// While the journal runs, a requested flush joins its next round instead of the workers' queue. A round takes all logs
// that are waiting, so the flushes that are requested during one sync share the next.

// runRounds calls flushAll for each round, until ctx is done. flushAll must call done or passOn for each log.
func (c *committer) runRounds(ctx context.Context, flushAll func(logs []*residence)) error {
	c.mu.Lock()
	c.roundEnd = make(chan struct{})
	c.mu.Unlock()
	defer c.endRounds()
	var logs []*residence
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.roundDue:
		}
		c.mu.Lock()
		ended := c.roundEnd
		logs, c.round, c.roundEnd = c.round, logs[:0], make(chan struct{})
		for _, r := range logs {
			r.queue.ready, r.queue.flushing = false, true
		}
		c.mu.Unlock()
		flushAll(logs)
		clear(logs)
		close(ended)
	}
}

// endRounds leaves the waiting logs to the workers.
func (c *committer) endRounds() {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.roundEnd)
	c.ready, c.round, c.roundEnd = append(c.ready, c.round...), nil, nil
	retry.Wake(c.work)
}

// awaitRound requests a flush, and waits for the end of the next round. Without rounds, it does nothing.
func (c *committer) awaitRound(r *residence) {
	c.mu.Lock()
	ended := c.roundEnd
	if ended != nil {
		c.enqueue(r)
		retry.Wake(c.roundDue) // even if a worker has the log
	}
	c.mu.Unlock()
	if ended != nil {
		<-ended
	}
}

// passOn hands a log of the current round to the workers.
func (c *committer) passOn(r *residence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.queue.ready, r.queue.flushing, r.queue.again = true, false, false
	c.ready = append(c.ready, r)
	retry.Wake(c.work)
}
