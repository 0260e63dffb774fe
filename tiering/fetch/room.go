package fetch

import (
	"cmp"
	"slices"
	"time"
)

const (
	// idleTailShare limits cached segment tails that no stream uses to 1/idleTailShare of the memory.
	idleTailShare = 8
	// While the remainder chunks use at most 1/sparedShare of the memory, only urgent reads and look-ups evict them. Each
	// frees a few bytes, cannot move to the disk cache, and costs the download of a whole chunk.
	sparedShare = 8
	// A timestamp look-up has priority over consumers while its flow uses less than 1/lookUpShare of the memory. The same
	// fraction is reserved for look-ups and urgent reads.
	lookUpShare = 8
	// starvedAfter is how long a consumer waits without records before it may evict the chunks of slow consumers.
	starvedAfter = 10 * time.Second
	// maxSpills limits the chunks being moved from memory to the disk cache at once. It leaves some of the cache's write
	// capacity for newly downloaded chunks.
	maxSpills = 2
	// spillTimeout is how long downloads wait for a slow disk. After that, chunks are evicted without being written.
	spillTimeout = time.Second
)

// sharedBytes returns the memory that the flows share. The rest is a reserve for urgent reads and look-ups.
func sharedBytes(memory int64) int64 { return memory - memory/lookUpShare }

// restingBytes returns the memory limit for the segment tails and remainder chunks that streams keep between downloads.
func restingBytes(memory int64) int64 { return memory / 3 * 2 }

// fits reports whether enough memory is available, at next's priority, to start the downloads of p. The caller must
// hold mu.
func (c *chunks) fits(next candidate, p plan) bool {
	switch {
	case p.cost == 0:
		return true
	case next.priority == withinShare:
		return c.committed()+p.cost <= sharedBytes(c.limit)
	case next.priority == urgent && c.crowdsOutLookUps(p):
		return false
	}
	return c.committed()+p.cost <= c.limit
}

// crowdsOutLookUps reports whether p plus the running downloads, which cannot be evicted, would use memory reserved for
// timestamp look-ups.
func (c *chunks) crowdsOutLookUps(p plan) bool {
	return c.running.Len() > 0 && c.running.bytes+p.cost > sharedBytes(c.limit)
}

// victim returns the chunk to evict to free memory for p, or nil if none may be evicted. The caller must hold mu.
//
// It first takes chunks that are unlikely to be missed: yielding chunks, and then the remainder chunks and segment
// tails of streams that have been silent for longer than maxSilence. Any other eviction makes an active stream download
// its chunk again. A read within its share never causes that. An urgent read does so only if no download is running,
// and either it has waited longer than starvedAfter or no consumer can free memory by taking its records.
func (c *chunks) victim(next candidate, p plan, now time.Time) *chunk {
	other := func(k *chunk) bool { return !slices.Contains(p.present, k) }
	if next.priority != lookingUp && c.crowdsOutLookUps(p) {
		return nil
	}
	if k := c.yielding.first(other); k != nil {
		return k
	}
	spared := next.priority == withinShare && c.remainders.bytes <= c.limit/sparedShare
	if k := c.remainders.first(other); k != nil && k.owner.silence(now) > maxSilence && !spared {
		return k
	}
	if k := c.tails.first(other); k != nil && k.owner.silence(now) > maxSilence {
		return k
	}
	if next.priority == withinShare || next.priority == urgent &&
		(c.running.Len() > 0 || now.Sub(next.waitingSince()) <= starvedAfter && c.mayDrain(p)) {
		return nil
	}
	if k := c.needed.first(other); k != nil {
		return k
	}
	if k := c.remainders.first(other); k != nil {
		return k
	}
	return c.tails.first(other)
}

// mayDrain reports whether memory can become free without a download, because some consumer can take its records. The
// caller must hold mu.
func (c *chunks) mayDrain(p plan) bool {
	for _, owned := range [...]*chunkList{&c.needed, &c.yielding, &c.remainders} {
		for at := owned.Front(); at != nil; at = at.Next() {
			k := at.Value.(*chunk)
			queued := slices.ContainsFunc(k.owner.demands, func(d *demand) bool { return !d.isAhead() })
			if !queued && (owned == &c.needed || k.owner.reads > 0) && !slices.Contains(p.present, k) {
				return true
			}
		}
	}
	return false
}

// runsAlone reports whether a plan may start although it exceeds the memory limit, because waiting would free no
// memory. The caller must hold mu.
func (c *chunks) runsAlone(next candidate, p plan) bool {
	return next.priority != withinShare && c.running.Len() == 0 && !c.mayDrain(p) &&
		(c.spills == 0 || time.Since(c.spilled) > spillTimeout)
}

// displace evicts a chunk that a stream still needs. It returns false if the chunk must first be written to the disk
// cache; dispatch runs again when a write completes. The caller must hold mu.
func (c *chunks) displace(old *chunk, by priority, now time.Time) (evicted bool) {
	disk := c.reader.options.Cache
	if old.id.kind > smallChunk || by == lookingUp || !disk.IsOn() || c.spills > 0 && now.Sub(c.spilled) > spillTimeout {
		c.evict(old)
		return true
	}
	if c.spills < maxSpills {
		c.spills, c.spilled, c.offered = c.spills+1, now, append(c.offered, old)
		old.holders++
		c.reader.work.Go(func() {
			written := disk.ReserveNeeded(old.id.cached(), old.size).Fill(old.data, old.origin)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.spills, c.offered = c.spills-1, without(c.offered, old)
			c.stored(old, written)
			old.holders--
			c.recycle(old)
		})
	}
	return false
}

// stored makes a chunk that was offered to the disk cache the first to be evicted from memory. It skips a chunk that
// another read holds, whose memory would then be unaccounted for. The caller must hold mu.
func (c *chunks) stored(old *chunk, written bool) {
	old.ahead = old.ahead && !written
	if old.list != nil && old.holders <= old.responseRefs+1 {
		c.assign(old, nil)
		c.idle.MoveToFront(old.place)
	}
	c.dispatch()
}

// trim evicts chunks while the cache or one of its lists exceeds its memory limit. The caller must hold mu.
func (c *chunks) trim() {
	c.displaceForgotten()
	for old := c.excess(); old != nil; old = c.excess() {
		if old.owner != nil && old.owner.flow != nil {
			c.overflowed = time.Now()
		}
		c.evict(old)
	}
	c.reader.metrics.cached.Set(float64(c.bytes()))
}

// displaceForgotten evicts the chunks of streams that have been idle for longer than maxSilence, while memory use
// exceeds Options.KeptBytes. The caller must hold mu.
func (c *chunks) displaceForgotten() {
	for kept := c.reader.options.KeptBytes; kept > 0 && c.bytes() > kept && !c.stopped; {
		old, now := c.yielding.first(nil), time.Now()
		if old == nil || old.owner.silence(now) <= maxSilence || !c.displace(old, withinShare, now) {
			return
		}
	}
}

func (c *chunks) excess() (old *chunk) {
	notNewest := func(k *chunk) bool { return k.place.Next() != nil }
	if c.remainders.bytes+c.tails.bytes > restingBytes(c.limit) {
		old = c.remainders.first(notNewest)
		if old == nil {
			old = c.tails.first(notNewest)
		}
	}
	if old == nil && c.idleTails.bytes > c.limit/idleTailShare {
		old = c.idleTails.first(notNewest)
	}
	if old == nil && c.bytes() > cmp.Or(c.reader.options.KeptBytes, c.limit) {
		old = c.idle.first(nil)
	}
	for _, idle := range [...]*chunkList{&c.idle, &c.idleTails} {
		if old == nil && c.bytes() > c.limit && idle.Len() > 0 {
			old = idle.Front().Value.(*chunk)
		}
	}
	return old
}
