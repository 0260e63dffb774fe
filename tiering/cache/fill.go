package cache

import (
	"errors"
	"hash/crc32"
	"math"
	"time"

	"github.com/firnlog/firn/internal/vfs"
)

// Reservation is space reserved for a file. Call either Fill or Cancel, exactly once.
type Reservation struct {
	cache *Cache
	id    ID
	size  int64
}

// Reserve announces a download, and returns a reservation if the chunk should be cached, or else nil. A chunk is
// cached only on a repeated download, and may evict only files that have not been used since its previous download. A
// scan of a long log therefore evicts nothing and writes nothing to disk.
func (c *Cache) Reserve(id ID, size int64) *Reservation {
	if c == nil || c.options.Bytes == 0 {
		return nil
	}
	before, again := c.note(id)
	if !again {
		return nil
	}
	return c.reserve(id, size, before)
}

// ReserveNeeded is like Reserve, for a chunk that is evicted from memory before its consumer has read it. It needs no
// previous download, and may evict any file that is not in use.
func (c *Cache) ReserveNeeded(id ID, size int64) *Reservation {
	if !c.IsOn() {
		return nil
	}
	return c.reserve(id, size, math.MaxInt64)
}

// IsOn reports whether the cache accepts files at the moment.
func (c *Cache) IsOn() bool {
	if c == nil || c.options.Bytes == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ready && !c.isOff()
}

func (c *Cache) reserve(id ID, size, before int64) *Reservation {
	capacity, used := c.capacity()
	if used > capacity { // an oversized cache admits nothing
		return nil
	}
	displaced, ok := c.makeRoom(id, charge(size), before, capacity)
	for _, e := range displaced {
		c.metrics.evictions.Inc()
		c.remove(e)
	}
	if !ok {
		return nil
	}
	return &Reservation{cache: c, id: id, size: size}
}

// note records a download, and returns the logical time of the chunk's previous download.
func (c *Cache) note(id ID) (before int64, again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock++
	before, again = c.asked.note(id, c.clock)
	return before, again && c.ready && !c.isOff()
}

// capacity returns the cache's current size limit and its current size. The limit is at most Options.Bytes, and at most
// half of the disk space that remains after LeaveBytes and other files. The other half lets those files grow until
// evictExcess runs.
func (c *Cache) capacity() (capacity, used int64) {
	space, err := c.options.FS.Space(c.options.Dir)
	if err != nil {
		c.failed("get the free space", err)
		return 0, 0 // with this result, callers neither add nor evict files
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(c.options.Bytes, (space.FreeBytes-c.options.LeaveBytes)/2+c.bytes/2), c.bytes
}

// makeRoom reserves bytes and returns the files to evict, in LRU order. It evicts only files that are not in use and
// whose lastUse is less than the argument "before".
func (c *Cache) makeRoom(id ID, bytes, before, capacity int64) (displaced []*entry, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known[id] != nil || c.filling[id] || len(c.filling) == maxFills {
		return nil, false
	}
	freed := int64(0)
	for at := c.used.Front(); at != nil && c.bytes-freed+bytes > capacity; at = at.Next() {
		e := at.Value.(*entry)
		if e.lastUse >= before {
			break
		}
		if e.refs == 0 {
			displaced = append(displaced, e)
			freed += charge(e.size)
		}
	}
	if c.bytes-freed+bytes > capacity {
		return nil, false
	}
	for _, e := range displaced {
		c.forget(e)
	}
	c.filling[id] = true
	c.bytes += bytes
	c.metrics.bytes.Set(float64(c.bytes))
	return displaced, true
}

// Cancel releases the reserved space.
func (r *Reservation) Cancel() {
	if r == nil {
		return
	}
	c := r.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.filling, r.id)
	c.bytes -= charge(r.size)
	c.metrics.bytes.Set(float64(c.bytes))
}

// Fill writes the file and reports success. It syncs, so that data whose writeback fails is never served.
func (r *Reservation) Fill(data []byte, origin Origin) bool {
	if r == nil {
		return false
	}
	c := r.cache
	number, err := c.numbers.take()
	if err != nil {
		r.Cancel()
		c.failed("allocate a file number", err)
		return false
	}
	next := &entry{id: r.id, origin: origin, number: number, size: int64(len(data)), verified: time.Now()}
	c.mu.Lock()
	c.unlisted[next] = true
	c.mu.Unlock()
	for step := range c.options.Heavy.Steps(data) {
		next.sum = crc32.Update(next.sum, castagnoli, step)
	}
	err = c.write(next, data)
	if err == nil {
		err = c.options.Store.Set(originKeyOf(next.id), origin.encode())
	}
	if err == nil {
		err = c.options.Store.Set(keyOf(next.id), next.encode())
	}
	if err != nil {
		c.failed("write a file", err)
		c.undo(next)
		if vfs.Full(err) {
			c.evictExcess()
		}
		return false
	}
	c.metrics.fills.Inc()
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.filling, r.id)
	c.clock++
	next.lastUse = c.clock
	next.place = c.used.PushBack(next)
	c.known[next.id] = next
	delete(c.unlisted, next)
	return true
}

func (c *Cache) write(next *entry, data []byte) error {
	file, err := c.options.FS.Create(c.file(next.number))
	if err != nil {
		return err
	}
	_, err = file.WriteAt(data, 0)
	if err == nil {
		err = file.SyncData()
	}
	return errors.Join(err, file.Close())
}

// undo removes a partly written file that was never listed.
func (c *Cache) undo(next *entry) {
	c.mu.Lock()
	delete(c.filling, next.id)
	c.mu.Unlock()
	c.remove(next)

}

// evictExcess evicts files until the cache fits its capacity. It skips an empty cache, whose directory may not exist.
func (c *Cache) evictExcess() {
	c.mu.Lock()
	bytes := c.bytes
	c.isOff() // updates the metric
	c.mu.Unlock()
	if bytes == 0 {
		return
	}
	capacity, used := c.capacity()
	for _, e := range c.oldest(used - capacity) {
		c.metrics.evictions.Inc()
		c.remove(e)
	}
}

// oldest removes the least recently used entries from the cache until their sizes total at least bytes, and returns
// them. It skips files in use. The caller must delete the files with remove.
func (c *Cache) oldest(bytes int64) (taken []*entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at := c.used.Front(); at != nil && bytes > 0; {
		e, next := at.Value.(*entry), at.Next()
		if e.refs == 0 {
			c.forget(e)
			taken = append(taken, e)
			bytes -= charge(e.size)
		}
		at = next
	}
	return taken
}
