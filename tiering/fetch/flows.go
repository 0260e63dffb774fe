package fetch

import (
	"slices"
	"sort"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// aheadTickets is added to the queue tickets of read-ahead, so that it sorts behind all reads of its flow.
const aheadTickets = 1 << 62

// flow groups the streams of one consumer or look-up request, identified by its objectstore.WithFlow key. It is the
// unit of fairness: the store's scheduler divides requests among flows, and dispatch divides memory. Its fields are
// guarded by chunks.mu.
type flow struct {
	key     any
	queue   []*demand // sorted by ticket
	streams int       // number of active streams
	waiters int       // total waiters of the active streams
	running int       // number of running downloads
	bytes   int64     // memory of the chunks that its streams need or are downloading
	busy    bool      // whether the flow is in chunks.busy

	ready   int     // number of streams expected to serve the latest fetch without a download
	blocked bool    // true while the latest fetch has no records and expects none without a download
	urgent  *stream // the stream whose read will unblock the fetch
	used    time.Time
	granted time.Time // when a demand in queue was last dispatched
	served  time.Time // when the consumer last received records
}

// priority determines which memory a download may use. Downloads with a higher priority start first.
type priority int

const (
	// withinShare is the default priority, used for read-ahead and non-urgent reads. It is limited to the flow's memory
	// share.
	withinShare priority = iota
	// urgent is the priority of the one read that will unblock a consumer with no records, and of some look-ups that do
	// not qualify for lookingUp. It may exceed the flow's memory share and use the reserve above sharedBytes.
	urgent
	// lookingUp is the priority of timestamp look-ups whose flow uses less than 1/lookUpShare of the memory. They may
	// evict chunks that consumers need.
	lookingUp
)

// candidate is a flow's next queued demand, with its dispatch priority.
type candidate struct {
	*demand
	priority priority
}

// waitingSince returns when the consumer began to wait for the demand without receiving any records.
func (c candidate) waitingSince() time.Time {
	if served := c.stream.flow.served; served.After(c.asked) && !c.awaited {
		return served
	}
	return c.asked
}

func (c candidate) goesBefore(other candidate) bool {
	switch {
	case c.priority != other.priority:
		return c.priority > other.priority
	case c.priority == urgent:
		return c.waitingSince().Before(other.waitingSince())
	}
	return c.stream.flow.bytes < other.stream.flow.bytes
}

// share returns the memory to which each flow is entitled. The caller must hold mu.
func (c *chunks) share() int64 { return sharedBytes(c.limit) / int64(max(len(c.flows), 1)) }

// kindFor returns the kind of chunk that an active stream should download. A look-up, or the only active stream, gets
// large chunks. Any other stream gets them if its memory share fits two. The caller must hold mu.
func (c *chunks) kindFor(s *stream) kind {
	if s.lookUp || c.active.Len() == 1 || c.share()/int64(s.flow.streams) >= 2*maxChunkBytes {
		return largeChunk
	}
	return smallChunk
}

// enqueue adds a demand of an active stream to the queue of its flow. The caller must hold mu.
func (c *chunks) enqueue(d *demand, ticket int64) {
	f := d.stream.flow
	d.ticket, d.stream.demands = ticket, append(d.stream.demands, d)
	f.queue = slices.Insert(f.queue, sort.Search(len(f.queue), func(i int) bool { return f.queue[i].ticket > ticket }), d)
	if !f.busy {
		f.busy, c.busy = true, append(c.busy, f)
	}
}

// finish takes a demand out of the queue, and wakes its read. The caller must hold mu.
func (c *chunks) finish(d *demand, err error) {
	s := d.stream
	s.demands, s.flow.queue = without(s.demands, d), without(s.flow.queue, d)
	if !d.isAhead() {
		d.err = err
		close(d.done)
	}
}

// dispatch starts queued downloads while memory is available. If the next demand does not fit, all later demands wait,
// so that it cannot starve. As an exception, urgent reads and look-ups may overtake a demand larger than maxChunkBytes,
// until it has waited for starvedAfter. The caller must hold mu.
func (c *chunks) dispatch() {
	defer c.trim()
	var overtaken []*flow
	for now := time.Now(); ; {
		next := c.choose(now, overtaken)
		if next.demand == nil || len(overtaken) > 0 && next.priority == withinShare {
			return
		}
		p, f := c.planFor(next.demand), next.stream.flow
		for _, k := range p.present {
			c.keep(k, next.stream)
		}
		if !c.fits(next, p) {
			if victim := c.victim(next, p, now); victim != nil && c.displace(victim, next.priority, now) {
				continue
			}
			if !c.runsAlone(next, p) {
				if next.size <= maxChunkBytes || now.Sub(next.waitingSince()) > starvedAfter {
					return
				}
				overtaken = append(overtaken, f)
				continue
			}
		}
		if next.priority == urgent {
			f.urgent = next.stream
		}
		f.granted, c.busy = now, append(without(c.busy, f), f)
		c.grant(next.demand, p)
	}
}

// choose returns the demand whose turn it is, if any. The caller must hold mu.
func (c *chunks) choose(now time.Time, except []*flow) (best candidate) {
	c.busy = slices.DeleteFunc(c.busy, func(f *flow) bool {
		for c.stopped && len(f.queue) > 0 {
			c.finish(f.queue[0], errStopped)
		}
		f.busy = f.running+len(f.queue) > 0
		return !f.busy
	})
	for _, f := range c.busy {
		next := c.nextOf(f, now)
		if next.demand != nil && (best.demand == nil || next.goesBefore(best)) && !slices.Contains(except, f) {
			best = next
		}
	}
	return best
}

// nextOf returns the next demand of a flow, unless the flow has to wait. No download starts for a consumer that has
// stopped fetching, because it would evict that consumer's own chunks. The caller must hold mu.
func (c *chunks) nextOf(f *flow, now time.Time) candidate {
	if len(f.queue) == 0 || f.running >= c.reader.bucket.requests() || f.waiters == 0 && now.Sub(f.used) > minSilence {
		return candidate{}
	}
	first := f.queue[0]
	if first.stream.lookUp && f.bytes < c.limit/lookUpShare {
		return candidate{first, lookingUp}
	}
	if first.stream.lookUp && len(c.flows) == 1 { // no other flow needs the reserved memory
		return candidate{first, urgent}
	}
	if d := f.urgentDemand(now); d != nil {
		return candidate{d, urgent}
	}
	// Together, the flows start twice as many requests as the store runs at once, so that its scheduler has a choice. A
	// batch that may never fit waits until it is urgent, because it would block the other flows.
	if f.bytes >= c.share() || f.running >= max(2*objectstore.MaxRequests/len(c.busy), 1) ||
		first.size > sharedBytes(c.limit)/2 {
		return candidate{}
	}
	return candidate{first, withinShare}
}

// urgentDemand returns the demand that a consumer with no records is waiting for, or nil. A demand also becomes urgent
// if the flow's queue has not moved for starvedAfter, as can happen while the consumer reads other partitions from a
// cache.
func (f *flow) urgentDemand(now time.Time) *demand {
	if f.waiters == 0 {
		return nil
	}
	queue := f.queue
	if s := f.urgent; s != nil && s.flow == f && s.waiters > 0 {
		queue = s.demands
	}
	for _, d := range queue {
		if d.isAhead() || d.stream.waiters == 0 {
			continue
		}
		if d.awaited || f.blocked || min(now.Sub(d.asked), now.Sub(f.granted)) > starvedAfter && f.bytes < d.size {
			return d
		}
		break
	}
	return nil
}

// failQueued fails the queued downloads of consumers.
func (c *chunks) failQueued(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cancel(err, func(d *demand) bool { return !d.stream.lookUp })
}

// cancel ends the queued demands that meet a condition. The caller must hold mu.
func (c *chunks) cancel(err error, meets func(*demand) bool) {
	for _, f := range c.busy {
		for _, d := range slices.Clone(f.queue) {
			if meets(d) {
				c.finish(d, err)
			}
		}
	}
}

// stop fails the queued downloads, and all later ones.
func (c *chunks) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	if c.timer != nil {
		c.timer.Stop()
	}
	c.dispatch()
}
