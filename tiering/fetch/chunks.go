package fetch

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// maxChunkBytes is how much is read at once. Ranges of 4 MiB reach three quarters of a store's throughput, and a
	// reader of one record does not pay for much more than it wants.
	maxChunkBytes = 4 << 20
	// tailIndex is the index under which the tail of an object is kept like a chunk.
	tailIndex = -1
	// chunkOverhead is the memory of a chunk apart from its data: its structures, and those of a decoded tail.
	chunkOverhead = 1536
)

// chunkBytesOf is the size of an object's chunks: whole numbers of what has a checksum.
func chunkBytesOf(tail *segment.Tail) int64 {
	return max(maxChunkBytes/tail.ChunkBytes*tail.ChunkBytes, tail.ChunkBytes)
}

// chunkID names a chunk for ever, since an upload id does.
type chunkID struct {
	upload kafka.UUID
	index  int64
}

func (id chunkID) cached() cache.ID { return cache.ID{Upload: id.upload, Index: id.index} }

// chunk is a part of an object's data, or its tail. It is queued, being downloaded, in memory or in a cache file.
type chunk struct {
	id       chunkID
	origin   cache.Origin
	position int64 // in the data
	cost     int64 // of memory
	asked    time.Time
	progress atomic.Int64 // when its download last advanced, as the time since asked
	private  bool         // a copy that belongs to one read and is unknown to the cache

	ready  chan struct{} // closed when the fields of this group are final
	size   int64
	data   []byte
	buffer []byte        // that data lies in
	file   *cache.Handle // instead of data
	tail   *segment.Tail // of a tail, and of the only chunk of a small object
	err    error

	// The fields below are guarded by chunks.mu.

	source   *source       // until its download starts
	list     *list.List    // the one queue or list that it is in, if any
	place    *list.Element // in that list
	owner    *flow         // is charged for it until it is idle
	expires  time.Time     // when it becomes idle
	arrived  time.Time
	took     time.Duration // by its download
	reserved bool          // its cost counts
	loaded   bool
	ahead    bool // it was read ahead, and nobody has asked for it yet
	pinned   bool // a tail that counts in chunks.pinnedBytes
	missed   bool // a consumer had to wait for it
	urgent   bool // a look-up has asked for it
	brief    bool // only look-ups use it, which do not come back
	holders  int  // reads and answers
	answers  int  // those of them that are answers in memory
}

func (c *chunk) isTail() bool { return c.id.index == tailIndex }

// moveTo appends a chunk to a list, or only removes it from its list if to is nil. It needs chunks.mu.
func (c *chunk) moveTo(to *list.List) {
	if c.list == to && to != nil {
		to.MoveToBack(c.place)
		return
	}
	if c.list != nil {
		c.list.Remove(c.place)
	}
	if c.list, c.place = to, nil; to != nil {
		c.place = to.PushBack(c)
	}
}

// oldest returns the first chunk of a list, or nil.
func oldest(chunks *list.List) *chunk {
	if chunks.Len() == 0 {
		return nil
	}
	return chunks.Front().Value.(*chunk)
}

// chunks is a bounded cache in memory, above the one on the disk. Memory is reserved before a download starts. An
// evicted chunk that an answer still holds counts as the memory of that answer.
type chunks struct {
	reader *Reader
	limit  int64 // bytes

	mu      sync.Mutex // guards the fields below
	known   map[chunkID]*chunk
	running list.List // being downloaded
	early   list.List // read ahead and not asked for yet, by arrival
	live    list.List // used a moment ago, by last use
	idle    list.List // may be evicted, in this order
	tails   list.List // by last use; a scan of data does not evict them

	bytes        int64 // loaded or being downloaded
	runningBytes int64
	aheadBytes   int64 // queued, running or early, and not asked for yet
	tailBytes    int64 // loaded
	pinnedBytes  int64 // of tails that were downloaded for reads which are still in progress

	flows     map[any]*flow // those that own chunks
	active    []*flow       // those with queued or running downloads, in the order of their turns
	timer     *time.Timer   // calls dispatch when a chunk becomes idle
	succeeded time.Time     // when the last download arrived
	stopped   bool
}

func (c *chunks) init(reader *Reader, limit int64) {
	c.reader, c.limit = reader, limit
	c.known, c.flows = map[chunkID]*chunk{}, map[any]*flow{}
}

// acquire returns a chunk, which the caller waits for and releases. It queues the download if there is none.
func (c *chunks) acquire(o *object, index int64) *chunk {
	c.mu.Lock()
	defer c.mu.Unlock()
	wanted, found := c.known[chunkID{o.entry.UploadID, index}]
	if !found {
		wanted = newChunk(o, index)
		wanted.brief = o.lookUp
		c.known[wanted.id] = wanted
	}
	c.take(o, wanted, found)
	if !found && !wanted.isTail() {
		if file := c.reader.options.Cache.Get(wanted.id.cached()); file != nil {
			from := wanted.source
			wanted.source = nil
			c.reader.work.Go(func() { c.open(wanted, file, from, o.flow) })
		}
	}
	if wanted.source != nil || wanted.list == &c.running {
		wanted.missed = wanted.missed || !o.lookUp
	}
	if wanted.source != nil && o.admitted {
		c.prefer(wanted, o.flow)
	} else if wanted.source != nil {
		c.demand(wanted, o.flow)
	}
	return wanted
}

func newChunk(o *object, index int64) *chunk {
	next := &chunk{
		id: chunkID{o.entry.UploadID, index}, asked: time.Now(), ready: make(chan struct{}),
		origin: cache.Origin{Partition: o.partition, EndOffset: o.entry.EndOffset},
		source: &source{remoteSegment: o.remoteSegment, tail: o.tail},
	}
	switch {
	case index == tailIndex:
		next.cost = int64(o.entry.TailBytes)
	case o.tail == nil:
		next.size, next.cost = o.entry.DataBytes, capacityFor(o.entry.UnpackedBytes())
	default:
		next.position, next.size = index*o.chunkBytes, o.chunkSize(index)
		next.cost = capacityFor(next.size)
	}
	if index == 0 && isSmall(o.entry) {
		next.cost += int64(o.entry.TailBytes)
	}
	next.cost += chunkOverhead
	return next
}

// peek is acquire for a caller that does not wait. It returns nil if the chunk is not loaded.
func (c *chunks) peek(o *object, index int64) *chunk {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, found := c.known[chunkID{o.entry.UploadID, index}]
	if !found || !known.loaded {
		return nil
	}
	c.take(o, known, true)
	return known
}

// take needs mu.
func (c *chunks) take(o *object, wanted *chunk, hit bool) {
	wanted.holders++
	wanted.urgent = wanted.urgent || o.lookUp
	wanted.brief = o.lookUp && (wanted.brief || wanted.list == &c.idle)
	c.notAhead(wanted)
	if hit && !wanted.isTail() {
		c.reader.metrics.hits.Inc()
	}
	if wanted.loaded && wanted.list != nil {
		if wanted.owner == nil && !wanted.isTail() {
			c.own(wanted, o.flow)
		}
		c.place(wanted)
	}
}

func (c *chunks) release(held *chunk) {
	if held.private {
		return
	}
	c.mu.Lock()
	held.holders--
	invariant.Check(held.holders >= 0, "chunk %d of upload %s is released more often than acquired",
		held.id.index, held.id.upload)
	if held.holders == 0 {
		c.unused(held)
	}
	idle := c.idleFile(held)
	c.mu.Unlock()
	if idle != nil {
		idle.Release()
	}
}

// unused is called when the last holder has released a chunk. It needs mu.
func (c *chunks) unused(old *chunk) {
	switch {
	case old.ahead:
	case old.source != nil: // nobody wants the queued download any more
		c.forget(old)
		c.dispatch()
	case !old.loaded:
	case old.list == nil:
		c.recycle(old)
	case old.isTail() && old.owner != nil:
		c.disown(old)
		c.dispatch()
	case old.brief && old.list == &c.live:
		c.retire(old)
		c.dispatch()
	}
}

// recycle gives back the memory of a chunk that is evicted, and that nobody holds. It needs mu.
func (c *chunks) recycle(old *chunk) {
	if old.loaded && old.holders == 0 {
		c.reader.buffers.give(old.buffer)
		old.data, old.buffer = nil, nil
	}
}

// idleFile forgets a chunk in a file that nobody holds any more, and returns the file for being given back; nil if it
// is none. It needs mu.
func (c *chunks) idleFile(held *chunk) *cache.Handle {
	if !held.loaded || held.file == nil || held.holders > 0 {
		return nil
	}
	delete(c.known, held.id)
	return held.file
}

// answer counts one more answer that lies in a chunk, if there is room for what it holds: the first one holds the
// chunk's memory, others nothing more.
func (c *chunks) answer(in *chunk, admitted bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes := int64(0)
	if in.answers == 0 {
		bytes = in.size
	}
	if !c.reader.hold(bytes, admitted) {
		return false
	}
	in.answers++
	return true
}

// sent is the end of such an answer, and tells how much memory is held no longer.
func (c *chunks) sent(in *chunk) (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if in.answers--; in.answers == 0 {
		return in.size
	}
	return 0
}

// has reports whether a chunk is in memory or on its way.
func (c *chunks) has(id chunkID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[id] != nil
}

// readAhead queues a download that nobody waits for yet. It returns false if the flow, or all flows together, have used
// up their memory for that.
func (c *chunks) readAhead(o *object, index int64, plan plan) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := chunkID{o.entry.UploadID, index}
	if c.known[id] != nil || c.reader.options.Cache.Has(id.cached()) {
		return true
	}
	next := newChunk(o, index)
	c.expire(next.asked)
	if f := c.flows[o.flow]; c.aheadBytes+next.cost > aheadLimit(c.limit) ||
		f != nil && f.aheadBytes > 0 && f.aheadBytes+next.cost > plan.flowBytes {
		return false
	}
	c.known[id] = next
	next.ahead, next.source.inHalves = true, plan.inHalves
	c.own(next, o.flow)
	c.enqueue(next, &next.owner.ahead)
	return true
}

// notAhead ends the time for which a chunk counts as read ahead. It needs mu.
func (c *chunks) notAhead(wanted *chunk) {
	if wanted.ahead && wanted.owner != nil {
		c.aheadBytes -= wanted.cost
		wanted.owner.aheadBytes -= wanted.cost
	}
	wanted.ahead = false
}

// forget removes a chunk from the cache, in whatever state it is. It needs mu.
func (c *chunks) forget(gone *chunk) {
	delete(c.known, gone.id)
	gone.moveTo(nil)
	c.disown(gone)
	if gone.reserved {
		gone.reserved = false
		c.bytes -= gone.cost
		c.reader.metrics.cached.Set(float64(c.bytes))
	}
	gone.source = nil
}

// evict removes a loaded chunk. It needs mu.
func (c *chunks) evict(old *chunk) {
	if old.isTail() {
		c.tailBytes -= old.cost
	} else if old.ahead {
		c.reader.metrics.wasted.Inc()
	}
	c.forget(old)
	old.ahead = false
	c.recycle(old)
}
