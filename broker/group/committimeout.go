package group

import (
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// commitTimeouts enforces offsets.commit.timeout.ms on requests that wait for their records to commit. A timeout does
// not undo the write, so a retrying client may find it applied. All requests have the same timeout, so the queue is in
// deadline order and needs only one timer.
type commitTimeouts struct {
	queue []deadline
	timer *time.Timer // calls expireCommitTimeouts; created on first use
	armed bool
}

type deadline struct {
	at    time.Time
	asked waiting
}

// startCommitTimeout starts a request's commit timeout.
func (r *registry) startCommitTimeout(asked waiting) {
	h := &r.timeouts
	timeout := r.coordinator.options.Config.CommitTimeout
	h.dropCompleted()
	h.queue = append(h.queue, deadline{time.Now().Add(timeout), asked})
	switch {
	case h.armed:
	case h.timer == nil:
		h.timer = time.AfterFunc(timeout, r.expireCommitTimeouts)
	default:
		h.timer.Reset(timeout)
	}
	h.armed = true
}

// expireCommitTimeouts fails timed-out requests with COORDINATOR_NOT_AVAILABLE, as Kafka does.
func (r *registry) expireCommitTimeouts() {
	r.shard.Lock()
	defer r.shard.Unlock()
	h := &r.timeouts
	h.armed = false
	if r.lost {
		return
	}
	now := time.Now()
	for h.dropCompleted(); len(h.queue) > 0 && !now.Before(h.queue[0].at); h.dropCompleted() {
		h.queue[0].asked.reject(kafka.CoordinatorNotAvailable)
	}
	if len(h.queue) > 0 {
		h.timer.Reset(h.queue[0].at.Sub(now))
		h.armed = true
	}
}

// dropCompleted drops completed requests from the front of the queue. They complete roughly in order.
func (h *commitTimeouts) dropCompleted() {
	for len(h.queue) > 0 {
		select {
		case <-h.queue[0].asked.promise.Done():
			h.queue[0] = deadline{}
			h.queue = h.queue[1:]
		default:
			return
		}
	}
}

func (h *commitTimeouts) stop() {
	h.queue = nil
	if h.timer != nil {
		h.timer.Stop()
	}
}
