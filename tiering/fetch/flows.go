package fetch

import (
	"container/list"
	"slices"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// flow is one consumer or look-up, as in objectstore.WithFlow. The store's scheduler shares the requests between flows,
// and dispatch shares the memory. Its fields are guarded by chunks.mu.
type flow struct {
	key any
	// The queued downloads, in the order of their priority. A read waits for those of all but the last.
	preferred, demanded, tails, ahead list.List

	chunks      int // that it owns
	running     int
	bytes       int64 // reserved for the chunks that it owns
	aheadBytes  int64
	pinnedBytes int64
	active      bool
}

func (f *flow) waiting() int { return f.preferred.Len() + f.demanded.Len() + f.tails.Len() }

// own charges a flow for a chunk. It needs mu.
func (c *chunks) own(next *chunk, key any) {
	f := c.flows[key]
	if f == nil {
		f = &flow{key: key}
		c.flows[key] = f
	}
	next.owner = f
	c.charge(next, 1)
}

// disown ends the charge for a chunk, if there is one. It needs mu.
func (c *chunks) disown(old *chunk) {
	if old.owner == nil {
		return
	}
	c.charge(old, -1)
	if old.owner.chunks == 0 {
		delete(c.flows, old.owner.key)
	}
	old.owner, old.pinned = nil, false
}

func (c *chunks) charge(owned *chunk, sign int) {
	f, cost := owned.owner, int64(sign)*owned.cost
	f.chunks += sign
	if owned.reserved {
		f.bytes += cost
	}
	if owned.ahead {
		f.aheadBytes += cost
		c.aheadBytes += cost
	}
	if owned.pinned {
		f.pinnedBytes += cost
		c.pinnedBytes += cost
	}
}

// demand queues a download that a read waits for. If several flows want it, it goes to the shortest queue. It needs mu.
func (c *chunks) demand(wanted *chunk, key any) {
	if was := wanted.owner; was != nil && wanted.list != &was.ahead {
		if f := c.flows[key]; wanted.list == &was.preferred || f != nil && f.waiting()+1 >= was.waiting() {
			return
		}
	}
	c.disown(wanted)
	c.own(wanted, key)
	if wanted.isTail() {
		c.enqueue(wanted, &wanted.owner.tails)
	} else {
		c.enqueue(wanted, &wanted.owner.demanded)
	}
}

// prefer queues a download ahead of those of all consumers. It needs mu.
func (c *chunks) prefer(wanted *chunk, key any) {
	c.disown(wanted)
	c.own(wanted, key)
	c.enqueue(wanted, &wanted.owner.preferred)
}

// enqueue needs mu.
func (c *chunks) enqueue(next *chunk, queue *list.List) {
	next.moveTo(queue)
	if f := next.owner; !f.active {
		f.active = true
		c.active = append(c.active, f)
	}
	c.dispatch()
}

// dispatch starts the queued downloads that there is memory for. The flow with the least memory goes first, and the
// others wait while it does, so that a large download is not overtaken for ever. It needs mu.
func (c *chunks) dispatch() {
	for len(c.active) > 0 {
		now := time.Now()
		expiry := c.expire(now)
		next := c.choose(now)
		switch {
		case next == nil:
			return
		case c.stopped:
			c.forget(next)
			next.err = errStopped
			close(next.ready)
		case c.makeRoom(next):
			c.start(next, now)
		default:
			c.dispatchAt(expiry)
			return
		}
	}
}

// choose returns the download whose turn it is, or nil. It needs mu.
func (c *chunks) choose(now time.Time) (best *chunk) {
	c.active = slices.DeleteFunc(c.active, func(f *flow) bool {
		for f.ahead.Len() > 0 && now.Sub(oldest(&f.ahead).asked) > aheadFor {
			c.forget(oldest(&f.ahead))
		}
		f.active = f.running+f.waiting()+f.ahead.Len() > 0
		return !f.active
	})
	// Together the flows offer twice what the store takes, so that its scheduler has a choice.
	// A look-up is exempt, because flows that wait for memory leave their shares unused.
	share, most := max(2*objectstore.MaxRequests/max(len(c.active), 1), 1), c.reader.bucket.requests()
	var least int64
	for _, f := range c.active {
		next := c.nextOf(f)
		if next == nil || f.running >= most {
			continue
		}
		rank := f.bytes
		switch {
		case c.goesFirst(next):
			rank = -2
		case next.list == &f.preferred:
			rank = -1
		case f.running >= share:
			continue
		}
		if best == nil || rank < least {
			best, least = next, rank
		}
	}
	return best
}

// nextOf returns the next download of a flow, or nil. A read keeps its tail while it waits for data, so only as many
// reads get theirs as the share of the tails allows. It needs mu.
func (c *chunks) nextOf(f *flow) *chunk {
	if f.preferred.Len() > 0 {
		return oldest(&f.preferred)
	}
	tail, share := oldest(&f.tails), c.limit/tailShare
	if f.pinnedBytes > 0 {
		share /= 2
	}
	if tail != nil && c.pinnedBytes > 0 && c.pinnedBytes+tail.cost > share {
		tail = nil
	}
	switch data := oldest(&f.demanded); {
	case data != nil && (tail == nil || !tail.asked.Before(data.asked)):
		return data
	case tail != nil:
		return tail
	}
	return oldest(&f.ahead)
}

// start needs mu.
func (c *chunks) start(next *chunk, now time.Time) {
	f, from := next.owner, next.source
	c.charge(next, -1)
	next.reserved, next.pinned, next.source = true, next.list == &f.tails, nil
	c.charge(next, 1)
	c.bytes += next.cost
	c.runningBytes += next.cost
	c.reader.metrics.cached.Set(float64(c.bytes))
	f.running++
	next.moveTo(&c.running)
	next.progress.Store(int64(now.Sub(next.asked)))
	turn := slices.Index(c.active, f)
	c.active = append(slices.Delete(c.active, turn, turn+1), f)
	c.reader.work.Go(func() { c.fetch(next, from, f.key) })
}

// dispatchAt calls dispatch at a time, unless that is zero. It needs mu.
func (c *chunks) dispatchAt(when time.Time) {
	switch {
	case when.IsZero():
	case c.timer != nil:
		c.timer.Reset(time.Until(when))
	default:
		c.timer = time.AfterFunc(time.Until(when), func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.dispatch()
		})
	}
}

// stop fails the queued downloads, and all later ones.
func (c *chunks) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	c.dispatch()
}
