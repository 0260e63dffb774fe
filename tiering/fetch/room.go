package fetch

import "time"

// A sequential consumer takes a chunk in several responses, and comes back for the next one a moment later. A chunk
// that was evicted in between would be downloaded once for each response, as soon as there are more consumers than
// there is room for. So a chunk stays for a moment after each use, and a download that needs room waits: consumers take
// turns, chunk by chunk.
const (
	// liveFor is how long a chunk stays after its last use.
	liveFor = 500 * time.Millisecond
	// aheadFor is how long one stays, in memory or in the queue, that was read ahead.
	aheadFor = 2 * time.Second
	// tailShare is the part of the memory that tails may keep. The tail of a segment of 1 GiB with dense indexes has a
	// few MiB, that of a usual one some hundred KiB.
	tailShare = 8
	// lookUpShare is the part of the memory that a look-up gets ahead of all consumers.
	lookUpShare = 8
)

// aheadLimit is how much of the memory may be read ahead. The rest is for the chunks that are being consumed.
func aheadLimit(memory int64) int64 { return max(memory/2, memory-max(memory/8, 3*maxChunkBytes)) }

// place puts a loaded chunk into the list that protects it from eviction. It needs mu.
func (c *chunks) place(loaded *chunk) {
	switch {
	case loaded.isTail():
		loaded.moveTo(&c.tails)
	case loaded.ahead:
		loaded.expires = time.Now().Add(aheadFor)
		loaded.moveTo(&c.early)
	default:
		loaded.expires = time.Now().Add(liveFor)
		loaded.moveTo(&c.live)
	}
}

// retire allows the eviction of a chunk. It needs mu.
func (c *chunks) retire(done *chunk) {
	if done.list == &c.live || done.list == &c.early {
		c.disown(done)
		done.moveTo(&c.idle)
	}
}

// expire retires the chunks whose time is over, and returns when the next one's is, if there is one. It needs mu.
func (c *chunks) expire(now time.Time) (next time.Time) {
	for {
		first := oldest(&c.live)
		if early := oldest(&c.early); first == nil || early != nil && early.expires.Before(first.expires) {
			first = early
		}
		if first == nil {
			return time.Time{}
		}
		if first.expires.After(now) {
			return first.expires
		}
		c.retire(first)
	}
}

// makeRoom evicts what it may for a download, and reports whether that can start. It needs mu.
func (c *chunks) makeRoom(next *chunk) bool {
	first := c.goesFirst(next)
	if !first && c.running.Len() > 0 && c.runningBytes+next.cost > c.limit-c.limit/lookUpShare {
		return false // a running download cannot be evicted for a look-up
	}
	for c.bytes+next.cost > c.limit {
		switch {
		case c.idle.Len() > 0:
			c.evict(oldest(&c.idle))
		case first && c.early.Len() > 0:
			c.evict(c.early.Back().Value.(*chunk))
		case first && c.live.Len() > 0 && oldest(&c.live).holders == 0:
			c.evict(oldest(&c.live))
		default: // if there is nothing to wait for, the download is larger than the memory and runs alone
			return c.running.Len()+c.early.Len()+c.live.Len() == 0
		}
	}
	return true
}

// goesFirst reports whether a queued download is that of a look-up within its share of the memory. It needs mu.
func (c *chunks) goesFirst(next *chunk) bool {
	return next.urgent && (next.owner.bytes == 0 || next.owner.bytes+next.cost <= c.limit/lookUpShare)
}

// trimTails evicts the least recently used tails beyond their share. The newest one stays. It needs mu.
func (c *chunks) trimTails() {
	for at := c.tails.Front(); at != c.tails.Back() && c.tailBytes > c.limit/tailShare; {
		old := at.Value.(*chunk)
		if at = at.Next(); old.holders == 0 {
			c.evict(old)
		}
	}
}

// pass retires the chunks of a read that end at or before a position, and returns how they kept up with the consumer.
func (c *chunks) pass(o *object, position int64) (p pace) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, held := range o.held {
		if held.private || held.isTail() || !held.loaded || held.file != nil || held.position >= position {
			continue
		}
		p = pace{missed: p.missed || held.missed, took: held.took, unused: time.Since(held.arrived)}
		held.missed = false
		if held.position+held.size <= position {
			c.retire(held)
		}
	}
	c.dispatch()
	return p
}
