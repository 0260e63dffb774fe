package fetch

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// maxChunkBytes is the normal download size. Ranges of 4 MiB reach three quarters of a store's peak throughput, yet
	// waste little when a client wants only one record.
	maxChunkBytes = 4 << 20
	// minChunkBytes is the download size when memory is short. It is the smallest range that has its own checksum.
	minChunkBytes = segment.DefaultChunkBytes
	// chunkOverhead is the memory of a chunk apart from its data: its structures, and those of a decoded tail.
	chunkOverhead = 1536
)

// kind identifies which part of an object a chunk holds. Only large and small chunks go to the disk cache.
type kind int64

const (
	largeChunk     kind = iota // an aligned range of maxChunkBytes
	smallChunk                 // an aligned range of minChunkBytes
	tailChunk                  // the object's indexes, reduced by segment.Tail.Thin
	remainderChunk             // a copy of the end of a chunk, which only its stream uses
)

// bytes returns the size of the large or small chunks of an object, which is a multiple of the checksummed unit.
func (k kind) bytes(tail *segment.Tail) int64 {
	size := int64(maxChunkBytes)
	if k == smallChunk {
		size = minChunkBytes
	}
	return max(size/tail.ChunkBytes, 1) * tail.ChunkBytes
}

// at returns the id of the large or small chunk that contains a position.
func (k kind) at(tail *segment.Tail, position int64) chunkID {
	return chunkID{tail.UploadID, k, position / k.bytes(tail)}
}

// chunkID identifies a chunk. It is never reused, because upload ids are unique.
type chunkID struct {
	upload kafka.UUID
	kind   kind
	index  int64
}

// cached returns the chunk's id in the disk cache. The kind goes into the index's top byte, so that a small chunk
// never has the id of a large one.
func (id chunkID) cached() cache.ID {
	return cache.ID{Upload: id.upload, Index: int64(id.kind)<<56 | id.index}
}

// chunk holds either a byte range of a remote segment's data or its segment.Tail. It may be downloading, in memory or
// in a disk cache file.
type chunk struct {
	id             chunkID
	origin         cache.Origin
	position, size int64 // the byte range in the object's data
	started        time.Time
	progress       atomic.Int64 // when its download last advanced, as the time since started

	ready  chan struct{} // closed when loading has ended; data, buffer, file, tail and err may then be read
	data   []byte
	buffer []byte        // the memory that backs data
	file   *cache.Handle // set instead of data if the chunk is in the disk cache
	tail   *segment.Tail // set for a tailChunk, and for a downloaded chunk that holds all the data of a small object
	err    error

	// The fields below are guarded by chunks.mu.

	cost         int64         // bytes of memory charged for the chunk
	list         *chunkList    // the list that accounts for cost; nil if no memory is charged
	place        *list.Element // the chunk's element in list
	owner        *stream       // the stream that needs it, if any
	charged      *flow         // the flow (consumer) whose memory share includes cost, if any
	arrived      time.Time
	loaded       bool
	ahead        bool // read ahead, and not requested yet
	holders      int  // references held by downloads, reads, responses and disk cache writes
	responseRefs int  // how many of the holders are responses that alias data
}

func (c *chunk) end() int64 { return c.position + c.size }

func (c *chunk) contains(position int64) bool { return c.position <= position && position < c.end() }

// inUse reports whether anything but a response holds the chunk, in which case evicting it would leave its memory
// unaccounted for. Responses have their own memory budget.
func (c *chunk) inUse() bool { return c.holders > c.responseRefs }

// chunkList is a list of chunks in eviction order, which is normally least recently used first.
type chunkList struct {
	list.List
	bytes int64
}

// first returns the first chunk that is not in use and meets a condition, which may be nil.
func (l *chunkList) first(meets func(*chunk) bool) *chunk {
	for at := l.Front(); at != nil; at = at.Next() {
		if next := at.Value.(*chunk); !next.inUse() && (meets == nil || meets(next)) {
			return next
		}
	}
	return nil
}

// moveTo appends a chunk to a list, or only removes it from its list if to is nil. The caller must hold chunks.mu.
func (c *chunk) moveTo(to *chunkList) {
	if c.list == to && to != nil {
		to.MoveToBack(c.place)
		return
	}
	if c.list != nil {
		c.list.Remove(c.place)
		c.list.bytes -= c.cost
	}
	c.list, c.place = to, nil
	if to != nil {
		c.place = to.PushBack(c)
		to.bytes += c.cost
	}
}

// chunks is the size-limited in-memory chunk cache, in front of the disk cache. Memory is reserved before a download
// starts. An evicted chunk that a response still references counts against the budget for responses instead.
type chunks struct {
	reader *Reader
	limit  int64 // bytes

	mu    sync.Mutex // guards the fields below, and all streams, flows and demands
	known map[chunkID]*chunk
	// offered lists the chunks that may still be written to the disk cache, even if they are evicted from memory. An
	// erasure must wait for these writes.
	offered []*chunk

	running    chunkList // being downloaded
	needed     chunkList // data of active streams
	yielding   chunkList // data of stopped streams
	idle       chunkList // data that no stream needs
	remainders chunkList
	tails      chunkList // segment tails that streams are using
	idleTails  chunkList // unused segment tails, kept apart so that a long scan does not evict them

	streams map[kafka.TopicIDPartition][]*stream // each partition's streams, oldest first
	active  list.List                            // the active streams, as *stream
	flows   map[any]*flow                        // the flows with active streams
	busy    []*flow                              // flows with queued or running downloads, in turn order

	sequence   int64       // the last queue ticket or remainder chunk index issued
	timer      *time.Timer // calls sweep while streams are active
	succeeded  time.Time   // when a download last succeeded
	overflowed time.Time   // when an active stream's remainder chunk or segment tail was last evicted
	spills     int         // number of chunks being moved to the disk cache
	spilled    time.Time   // when the last move to the disk cache began
	stopped    bool
}

func (c *chunks) init(reader *Reader, limit int64) {
	c.reader, c.limit = reader, limit
	c.known, c.flows, c.streams = map[chunkID]*chunk{}, map[any]*flow{}, map[kafka.TopicIDPartition][]*stream{}
}

// committed returns the memory used by running downloads and by chunks that belong to streams. The caller must hold mu.
func (c *chunks) committed() int64 {
	return c.running.bytes + c.needed.bytes + c.yielding.bytes + c.remainders.bytes + c.tails.bytes
}

// bytes returns the memory of all chunks. The caller must hold mu.
func (c *chunks) bytes() int64 { return c.committed() + c.idle.bytes + c.idleTails.bytes }

// nextNumber returns the next sequence number. The caller must hold mu.
func (c *chunks) nextNumber() int64 {
	c.sequence++
	return c.sequence
}

// assign makes a stream, or nil, the owner of a chunk in memory, and moves the chunk to the matching list. The caller
// must hold mu.
func (c *chunks) assign(k *chunk, to *stream) {
	if k.charged != nil {
		k.charged.bytes -= k.cost
		k.charged = nil
	}
	if from := k.owner; from != to {
		k.owner = to
		if to != nil {
			to.chunks = append(to.chunks, k)
		}
		if from != nil {
			from.chunks = without(from.chunks, k)
			c.stopIfDone(from)
		}
	}
	k.moveTo(c.listOf(k))
	if to != nil && to.flow != nil && (k.list == &c.running || k.list == &c.needed) {
		k.charged = to.flow
		k.charged.bytes += k.cost
	}
}

func (c *chunks) listOf(k *chunk) *chunkList {
	switch {
	case !k.loaded:
		return &c.running
	case k.id.kind == remainderChunk:
		return &c.remainders
	case k.id.kind == tailChunk && k.owner == nil:
		return &c.idleTails
	case k.id.kind == tailChunk:
		return &c.tails
	case k.owner == nil:
		return &c.idle
	case k.owner.flow == nil:
		return &c.yielding
	}
	return &c.needed
}

// without removes the first occurrence of item, which must be present, from items.
func without[T comparable](items []T, item T) []T {
	i := slices.Index(items, item)
	return slices.Delete(items, i, i+1)
}

// tailOf returns the loaded or loading chunk that contains an object's segment.Tail, or nil. The caller must hold mu.
func (c *chunks) tailOf(in remoteSegment) *chunk {
	whole, tail := c.known[in.firstID()], c.known[in.tailID()]
	if whole != nil && whole.list != nil && isSmall(in.entry) && (whole.loaded || tail == nil) {
		return whole
	}
	return tail
}

// find returns the loaded or loading chunk that contains the data at position, or nil. The caller must hold mu.
func (c *chunks) find(s *stream, tail *segment.Tail, position int64) *chunk {
	large, small := c.known[largeChunk.at(tail, position)], c.known[smallChunk.at(tail, position)]
	switch rest := s.remainder; {
	case rest != nil && rest.id.upload == tail.UploadID && rest.contains(position):
		return rest
	case large == nil || !large.loaded && small != nil:
		return small
	}
	return large
}

// peek returns the chunk with the data at a position or, if o.tail is nil, the chunk with the object's tail. It returns
// nil if that chunk is not loaded. The caller must release the chunk.
func (c *chunks) peek(o *object, position int64) (found *chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.tail == nil {
		found = c.tailOf(o.remoteSegment)
	} else {
		found = c.find(o.stream, o.tail, position)
	}
	if found == nil || !found.loaded {
		return nil
	}
	c.hit(found)
	c.hold(found, o.stream)
	return found
}

func (c *chunks) hit(found *chunk) {
	if found.id.kind <= smallChunk {
		c.reader.metrics.hits.Inc()
	}
}

// hold takes a reference to k for a read by s, which must release it. If k is in memory, s becomes its owner, except
// that a look-up does not take a chunk from another stream. The caller must hold mu.
func (c *chunks) hold(k *chunk, s *stream) {
	k.holders++
	k.ahead = false
	if k.list != nil && (!s.lookUp || k.owner == nil) {
		c.assign(k, s)
	}
}

// keep makes s the owner of an in-memory chunk that it will need, if the chunk has no owner. Unless s is a look-up, it
// also takes the chunk from a stopped stream. The caller must hold mu.
func (c *chunks) keep(k *chunk, s *stream) {
	if k.list != nil && (k.owner == nil || k.owner.flow == nil && !s.lookUp) {
		c.assign(k, s)
	}
}

func (c *chunks) release(held *chunk) {
	c.mu.Lock()
	held.holders--
	invariant.Check(held.holders >= 0, "chunk %d of upload %s is released more often than acquired",
		held.id.index, held.id.upload)
	closeFile := held.holders == 0 && held.loaded && held.file != nil
	if closeFile {
		delete(c.known, held.id)
	}
	c.recycle(held)
	c.mu.Unlock()
	if closeFile {
		held.file.Release()
	}
}

// recycle returns a chunk's buffer to the pool if the chunk is evicted and unreferenced. The caller must hold mu.
func (c *chunks) recycle(old *chunk) {
	if old.list == nil && old.holders == 0 {
		c.reader.buffers.give(old.buffer)
		old.data, old.buffer = nil, nil
	}
}

// retire detaches a chunk from its stream, and evicts it if it is a remainderChunk. The caller must hold mu.
func (c *chunks) retire(old *chunk) {
	if old.id.kind == remainderChunk {
		c.evict(old)
	} else {
		c.assign(old, nil)
	}
}

// evict removes a chunk that is loaded, or whose download has failed. The caller must hold mu.
func (c *chunks) evict(old *chunk) {
	if old.ahead && old.loaded && old.id.kind != tailChunk {
		c.reader.metrics.wasted.Inc()
	}
	if old.owner != nil && old.owner.remainder == old {
		old.owner.remainder = nil
	}
	delete(c.known, old.id)
	c.assign(old, nil)
	old.moveTo(nil)
	c.recycle(old)
}
