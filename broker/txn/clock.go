package txn

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/retry"
)

// idleTime is how long an idle transactional id stays in memory. Transaction.LastEpoch is not persisted, so idleTime
// must cover a client's retries after a lost response.
const idleTime = 5 * time.Minute

// maxExpired is the maximum number of expired transactional ids that are removed with one batch of tombstones, while
// the shard is locked.
const maxExpired = 500

// alarm holds the earliest transaction deadline. It may fire when nothing has timed out, because it is not reset when a
// transaction ends.
type alarm struct {
	mu      sync.Mutex // guards at; no other lock is taken under it
	at      time.Time
	earlier chan struct{} // signalled when at moves earlier
}

func (a *alarm) set(at time.Time) {
	a.mu.Lock()
	nearer := a.at.IsZero() || at.Before(a.at)
	if nearer {
		a.at = at
	}
	a.mu.Unlock()
	if nearer {
		retry.Wake(a.earlier)
	}
}

func (a *alarm) get() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.at
}

// clear resets the alarm if it is due, and reports whether it was.
func (a *alarm) clear(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.at.IsZero() || a.at.After(now) {
		return false
	}
	a.at = time.Time{}
	return true
}

// watchTime aborts timed-out transactions and expires unused transactional ids.
func (c *Coordinator) watchTime(ctx context.Context) {
	look := time.NewTicker(c.options.Config.AbortInterval)
	defer look.Stop()
	remove := time.NewTicker(c.options.Config.RemoveInterval)
	defer remove.Stop()
	due := time.NewTimer(c.options.Config.AbortInterval)
	defer due.Stop()
	for {
		select {
		case <-c.alarm.earlier:
		case <-due.C:
		case <-look.C: // retry the aborts that failed at their deadline
			c.eachShard(func(r *registry) { r.abortOverdue(time.Now()) })
			c.eachShard(func(r *registry) { r.forgetIdle(time.Now()) })
		case <-remove.C:
			c.expire(ctx, c.options.Now())
		case <-ctx.Done():
			return
		}
		if c.alarm.clear(time.Now()) {
			c.eachShard(func(r *registry) { r.abortOverdue(time.Now()) })
		}
		if at := c.alarm.get(); !at.IsZero() {
			due.Reset(time.Until(at))
		}
	}
}

func (c *Coordinator) eachShard(do func(*registry)) {
	shards, _ := c.runtime.Shards()
	for _, shard := range shards {
		_ = whileServing(shard, do) // a shard that has stopped serving is left to its next coordinator
	}
}

// abortOverdue aborts timed-out transactions and fences their producers. It sets the alarm for the other ongoing
// transactions.
func (r *registry) abortOverdue(now time.Time) {
	for id, e := range r.ids {
		if e.State != Ongoing {
			continue
		}
		if e.deadline.After(now) {
			r.alarm.set(e.deadline)
			continue
		}
		d := r.unused.use(e.Transaction, func(unused int64) Decision { return e.Fence(unused, r.nowMs()) })
		if !d.Write { // the producer's epochs are exhausted, and a new producer id is still being allocated
			continue
		}
		producer := e.Producer
		r.write(id, e, d.Next, func(err error) {
			if err != nil {
				r.options.Logger.Warn("failed to abort timed-out transaction, retrying", "transactional_id", id, "err", err)
				return
			}
			r.metrics.timedOut.Inc()
			r.options.Logger.Info("aborting timed-out transaction", "transactional_id", id,
				"producer_id", producer.ID, "epoch", producer.Epoch)
		})
	}
}

// forgetIdle evicts transactional ids that have been idle for idleTime from memory, once their last change is committed
// and can be read back from the shard.
func (r *registry) forgetIdle(now time.Time) {
	for id, e := range r.ids {
		if e.State.idle() && e.committed.Load() >= e.end && now.Sub(e.touched) > idleTime {
			delete(r.ids, id)
			r.charge(e, 0)
		}
	}
}

// expire removes the transactional ids that nobody has used for transactional.id.expiration.ms.
func (c *Coordinator) expire(ctx context.Context, now time.Time) {
	shards, _ := c.runtime.Shards()
	for _, shard := range shards {
		for {
			more, err := c.expireSome(ctx, shard, now)
			if err != nil {
				c.options.Logger.Warn("failed to remove expired transactional ids, retrying",
					"partition", shard.Partition(), "err", err)
			}
			if err != nil || !more {
				break
			}
		}
	}
}

// expireSome removes up to maxExpired expired transactional ids, and waits for the commit. more is true if further
// expired ids may remain.
func (c *Coordinator) expireSome(ctx context.Context, shard *coordinator.Shard, now time.Time) (more bool, err error) {
	var ids []string
	err = shard.Scan(nil, func(key []byte, found coordinator.Entry) error {
		id, t, err := decode(key, found.Value)
		if err == nil && c.expired(t, now) {
			ids = append(ids, id)
		}
		if len(ids) == maxExpired {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return false, err
	}
	removed := coordinator.NewPromise[error]()
	if err := whileServing(shard, func(r *registry) { r.remove(ids, now, removed.Resolve) }); err != nil {
		return false, nil // left to the next coordinator
	}
	select {
	case <-removed.Done():
		return len(ids) == maxExpired, removed.Value()
	case <-ctx.Done():
		return false, nil
	}
}

// errEnough stops a scan early.
var errEnough = errors.New("enough")

func (c *Coordinator) expired(t Transaction, now time.Time) bool {
	return t.State.idle() && t.ID != NoProducer.ID && now.Sub(time.UnixMilli(t.UpdatedMs)) >= c.options.Config.Expiration
}

// remove writes tombstones for the ids that are still expired. It calls done when the tombstones are committed or the
// write has failed.
func (r *registry) remove(ids []string, now time.Time, done func(error)) {
	var records []coordinator.Record
	expired := map[string]*entry{}
	for _, id := range ids {
		if e, err := r.find(id); err == nil && r.expired(e.Transaction, now) {
			records, expired[id] = append(records, coordinator.Record{Key: encodeKey(id)}), e
		}
	}
	if len(records) == 0 {
		done(nil)
		return
	}
	end, err := r.shard.Append(nil, records...)
	if err != nil {
		done(err)
		return
	}
	for id, e := range expired {
		e.Transaction, e.end = unknown(), end // stays in memory until the tombstone is applied to the shard's stored state
		r.keep(id, e)
	}
	r.shard.Await(end, func(err error) {
		if err == nil {
			for _, e := range expired {
				e.committed.Store(end)
			}
		}
		done(err)
	})
}

// unusedID holds a spare producer id for a producer whose epochs are exhausted. Exhaustion is detected under the
// shard's lock, where the coordinator cannot wait for an id to be allocated.
type unusedID struct {
	mu     sync.Mutex // guards id; no other lock is taken under it
	id     int64      // the spare producer id, or −1 if there is none
	wanted chan struct{}
}

// use calls decide, with the spare id if t's epochs are exhausted, and otherwise with −1. A spare id that is passed is
// consumed if the decision has Write set.
func (u *unusedID) use(t Transaction, decide func(unused int64) Decision) Decision {
	if !t.exhausted() {
		return decide(NoProducer.ID)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	d := decide(u.id)
	switch {
	case d.Write:
		u.id = NoProducer.ID
	case u.id == NoProducer.ID:
		retry.Wake(u.wanted)
	}
	return d
}

// fill allocates a spare producer id whenever use requests one, until ctx ends.
func (u *unusedID) fill(ctx context.Context, ids *ProducerIDs, logger *slog.Logger) {
	for {
		select {
		case <-u.wanted:
		case <-ctx.Done():
			return
		}
		id, err := ids.Next(ctx)
		if err != nil {
			if ctx.Err() == nil {
				logger.Error("failed to allocate producer id", "err", err) // the next use requests it again
			}
			continue
		}
		u.mu.Lock()
		u.id = id
		u.mu.Unlock()
	}
}
