package cache

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// ID identifies a chunk of an object. It is never reused, because upload ids are unique.
type ID struct {
	Upload kafka.UUID
	Index  int64
}

// Store persists the list of cached files. A key space of the state database implements it.
type Store interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
	Delete(key []byte) error
	Scan(prefix []byte, visit func(key, value []byte) error) error
}

// Options configure a Cache.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	FS         vfs.FS
	Dir        string // used only by the cache
	Store      Store
	SyncStore  func() error // makes earlier writes to Store durable
	Bytes      int64        // total size limit; 0 disables and empties the cache
	// LeaveBytes is the disk space to keep free. The cache shrinks as free space approaches this value, if necessary until
	// it is empty.
	LeaveBytes int64
	Heavy      *heavy.Budget // paces checksums; it may be nil
}

const (
	// minCharge is the minimum size charged for a file, which bounds the number of files.
	minCharge = 64 << 10
	// maxFills bounds concurrent file writes and their buffers. Chunks beyond the limit are not cached.
	maxFills = 4
	// offFor is how long cache writes stay disabled after a failure.
	offFor = time.Minute
	// diskCheckInterval is the interval at which free disk space is polled.
	diskCheckInterval = time.Second
)

// Cache is a size-limited disk cache that stores each chunk of a remote segment in its own file. It is safe for
// concurrent use, and is empty until Run has loaded the list of cached files. A nil Cache caches nothing, but Run,
// Objects, Files and Drop must not be called on it.
type Cache struct {
	options Options
	metrics metrics
	numbers numbers

	mu       sync.Mutex // guards the fields below, and those of entries
	ready    bool       // true once the list of cached files is loaded
	known    map[ID]*entry
	unlisted map[*entry]bool // files that are being written or are awaiting deletion
	used     *list.List      // LRU list of *entry, least recently used first
	// Total size of the files, each counted as at least minCharge, including those being written or removed.
	bytes    int64
	filling  map[ID]bool // the chunks being written
	asked    history
	clock    int64     // logical clock; counts hits, downloads and fills
	offUntil time.Time // writes are disabled until then
}

// entry describes a cached file.
type entry struct {
	id       ID
	origin   Origin
	number   uint32 // the file is named <number>.chunk
	size     int64
	sum      uint32
	place    *list.Element // element in Cache.used; nil if the entry is not in the list
	lastUse  int64         // value of Cache.clock at the last use
	refs     int
	verified time.Time // when this process last wrote the file or verified its checksum
	dropped  bool      // the file is deleted when the last reference is released
}

func charge(size int64) int64 { return max(size, minCharge) }

// New returns a Cache, which is inactive until Run is called.
func New(options Options) *Cache {
	c := &Cache{
		options: options, metrics: newMetrics(options.Registerer), known: map[ID]*entry{}, used: list.New(),
		filling: map[ID]bool{}, unlisted: map[*entry]bool{},
		asked: newHistory(options.Bytes),
	}
	c.numbers.cache = c
	return c
}

// Run loads the list of cached files, and keeps the disk from filling up until ctx ends.
func (c *Cache) Run(ctx context.Context) error {
	look := time.NewTicker(diskCheckInterval)
	defer look.Stop()
	loaded := c.tryLoad()
	for {
		select {
		case <-look.C:
			if loaded {
				c.evictExcess()
			} else {
				loaded = c.tryLoad()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// tryLoad loads the list of cached files, unless the cache has failed recently.
func (c *Cache) tryLoad() bool {
	c.mu.Lock()
	off := c.isOff()
	c.mu.Unlock()
	if off {
		return false
	}
	if err := c.load(); err != nil {
		c.failed("read the list of cached files", err)
		return false
	}
	return true
}

func (c *Cache) file(number uint32) string {
	return path.Join(c.options.Dir, strconv.FormatUint(uint64(number), 10)+fileSuffix)
}

const fileSuffix = ".chunk"

// Handle is a reference to a cached file. The file is not deleted until Release is called.
type Handle struct {
	cache *Cache
	entry *entry
	file  vfs.File
}

// Get returns a handle for a cached chunk, or nil if it is not cached. Handle.Open opens the file.
func (c *Cache) Get(id ID) *Handle {
	if c == nil || c.options.Bytes == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.known[id]
	if found == nil {
		c.metrics.misses.Inc()
		return nil
	}
	c.metrics.hits.Inc()
	c.clock++
	found.lastUse = c.clock
	c.used.MoveToBack(found.place)
	found.refs++
	return &Handle{cache: c, entry: found}
}

// Has reports whether a chunk is cached, without affecting the LRU order.
func (c *Cache) Has(id ID) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[id] != nil
}

// Missed counts a cache miss in the metrics. Call it when a read downloads a chunk because Has returned false.
func (c *Cache) Missed() {
	if c != nil && c.options.Bytes > 0 {
		c.metrics.misses.Inc()
	}
}

// Release releases the reference. Call it exactly once.
func (h *Handle) Release() {
	if h.file != nil {
		_ = h.file.Close() // the file was only read, so no data can be lost
	}
	c := h.cache
	c.mu.Lock()
	h.entry.refs--
	invariant.Check(h.entry.refs >= 0, "cache file %d is released more often than acquired", h.entry.number)
	gone := h.entry.dropped && h.entry.refs == 0
	c.mu.Unlock()
	if gone {
		c.remove(h.entry)
	}
}

// drop removes an entry from the cache. Its file is deleted when the last reference is released.
func (c *Cache) drop(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.dropped {
		return
	}
	e.dropped = true
	c.forget(e)
}

// forget removes e from the lookup map and the LRU list. Its size counts toward the limit until remove deletes the
// file. The caller must hold mu.
func (c *Cache) forget(e *entry) {
	delete(c.known, e.id)
	c.unlisted[e] = true
	c.used.Remove(e.place)
	e.place = nil
}

// remove deletes an unreferenced file, and then its entry in the store. In the reverse order, a crash could leave an
// unlisted file.
func (c *Cache) remove(e *entry) {
	err := c.options.FS.Remove(c.file(e.number))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err == nil {
		err = errors.Join(c.options.Store.Delete(keyOf(e.id)), c.options.Store.Delete(originKeyOf(e.id)))
	}
	if err != nil { // the next start tries again
		c.failed("remove a cache file", err)
		return
	}
	c.numbers.give(e.number)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.unlisted, e)
	c.bytes -= charge(e.size)
	c.metrics.bytes.Set(float64(c.bytes))
}

// failed logs a failure and disables writes for offFor. Existing files are still read.
func (c *Cache) failed(doing string, err error) {
	if !c.fail() {
		return
	}
	c.options.Logger.Warn("tiered storage disk cache failed; reading without it",
		"directory", c.options.Dir, "doing", doing, "err", err)
}

// fail disables writes, and reports whether they were enabled.
func (c *Cache) fail() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.isOff()
	c.offUntil = time.Now().Add(offFor)
	c.metrics.failures.Inc()
	c.metrics.off.Set(1)
	return !was
}

// isOff reports whether writes are disabled after a failure. The caller must hold mu.
func (c *Cache) isOff() bool {
	off := time.Now().Before(c.offUntil)
	if !off {
		c.metrics.off.Set(0)
	}
	return off
}
