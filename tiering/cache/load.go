package cache

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// Keys in the Store. entryKey is a prefix that is followed by the chunk's ID.
const (
	ownerKey = "o" // the id of the cache directory that the stored entries describe
	markKey  = "m" // the lowest file number that was never allocated
	entryKey = "e"
)

// ownerName is the file that holds the directory's id. It matches ownerKey if the stored list describes this directory.
const ownerName = "owner"

func keyOf(id ID) []byte {
	key := append([]byte(entryKey), id.Upload[:]...)
	return binary.BigEndian.AppendUint64(key, uint64(id.Index))
}

const (
	keyBytes   = 1 + 16 + 8
	valueBytes = 4 + 8 + 4
)

func (e *entry) encode() []byte {
	value := binary.BigEndian.AppendUint32(make([]byte, 0, valueBytes), e.number)
	value = binary.BigEndian.AppendUint64(value, uint64(e.size))
	return binary.BigEndian.AppendUint32(value, e.sum)
}

func decode(key, value []byte) (*entry, error) {
	if len(key) != keyBytes || len(value) != valueBytes {
		return nil, fmt.Errorf("invalid entry with a key of %d bytes and a value of %d bytes", len(key), len(value))
	}
	e := &entry{
		id:     ID{Index: int64(binary.BigEndian.Uint64(key[17:]))},
		number: binary.BigEndian.Uint32(value), size: int64(binary.BigEndian.Uint64(value[4:])),
		sum: binary.BigEndian.Uint32(value[12:]),
	}
	copy(e.id.Upload[:], key[1:])
	return e, nil
}

// load reads the list of cached files from the Store. It first empties the list and the directory if their owner ids do
// not match, or if the cache is disabled.
func (c *Cache) load() error {
	owned, err := c.owned()
	if err != nil {
		return err
	}
	if !owned || c.options.Bytes == 0 {
		if err := c.empty(owned); err != nil {
			return err
		}
	}
	listed, err := c.entries()
	if err != nil {
		return err
	}
	var found []*entry
	for _, e := range listed {
		if c.fits(e) {
			found = append(found, e)
		} else if err := c.options.Store.Delete(keyOf(e.id)); err != nil {
			return err
		}
	}
	if err := errors.Join(c.loadOrigins(found), c.numbers.load(found)); err != nil {
		return err
	}
	c.mu.Lock()
	for _, e := range found {
		c.known[e.id] = e
		e.place = c.used.PushBack(e)
		c.bytes += charge(e.size)
	}
	over := c.bytes - c.options.Bytes
	c.ready = true
	c.metrics.bytes.Set(float64(c.bytes))
	c.mu.Unlock()
	for _, e := range c.oldest(over) { // the size limit was lowered
		c.remove(e)
	}
	return nil
}

// fits reports whether a file has its listed size. After a crash, it may hold another entry's data. Contents are
// verified on first use, but the size counts toward the limit at once.
func (c *Cache) fits(e *entry) bool {
	info, err := c.options.FS.Stat(c.file(e.number))
	return err == nil && info.Size() == e.size
}

// owned reports whether the stored list of cached files describes this directory, by comparing their owner ids.
func (c *Cache) owned() (bool, error) {
	listed, err := c.options.Store.Get([]byte(ownerKey))
	if err != nil {
		return false, err
	}
	written, err := vfs.ReadFile(c.options.FS, path.Join(c.options.Dir, ownerName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return len(listed) > 0 && bytes.Equal(listed, written), nil
}

// empty deletes all entries. If the directory does not belong to the list, it also deletes the cache files there and
// assigns a new owner id. Otherwise no directory scan is needed, because numbers.load removes the files by number.
func (c *Cache) empty(owned bool) error {
	var keys [][]byte
	err := c.options.Store.Scan([]byte(entryKey), func(key, _ []byte) error {
		keys = append(keys, bytes.Clone(key))
		return nil
	})
	for _, key := range keys {
		err = errors.Join(err, c.options.Store.Delete(key))
	}
	if err != nil || owned {
		return err
	}
	if err := c.emptyForeign(); err != nil || c.options.Bytes == 0 {
		return err
	}
	if err := vfs.MkdirAllDurable(c.options.FS, c.options.Dir); err != nil {
		return err
	}
	owner := []byte(kafka.NewUUID().String() + "\n")
	if err := vfs.WriteFileAtomic(c.options.FS, path.Join(c.options.Dir, ownerName), owner); err != nil {
		return err
	}
	if err := c.options.Store.Delete([]byte(markKey)); err != nil {
		return err
	}
	if err := c.options.Store.Set([]byte(ownerKey), owner); err != nil {
		return err
	}
	return c.options.SyncStore()
}

// emptyForeign removes the files of another cache from the directory, and leaves unrelated files.
func (c *Cache) emptyForeign() error {
	names, err := c.options.FS.List(c.options.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if strings.HasSuffix(name, fileSuffix) {
			err = errors.Join(err, c.options.FS.Remove(path.Join(c.options.Dir, name)))
		}
	}
	return err
}

// entries reads the list, sorted by file number. It skips malformed entries, whose files are then deleted as
// unlisted.
func (c *Cache) entries() (found []*entry, err error) {
	err = c.options.Store.Scan([]byte(entryKey), func(key, value []byte) error {
		if e, err := decode(key, value); err == nil {
			found = append(found, e)
		}
		return nil
	})
	slices.SortFunc(found, func(a, b *entry) int { return cmp.Compare(a.number, b.number) })
	return found, err
}

// numbers allocates file numbers. They are small and reused, so that unlisted files can be found after a crash
// without a directory scan.
type numbers struct {
	cache *Cache

	growing sync.Mutex // serializes grow

	mu   sync.Mutex // guards the fields below
	free []uint32
	mark uint32 // the lowest number never allocated; persisted under markKey
}

// numbersAtOnce is how many file numbers are allocated with one sync of the store.
const numbersAtOnce = 256

// load rebuilds the free list from the allocated numbers that no entry in found uses, and deletes any leftover files
// with those numbers.
func (n *numbers) load(found []*entry) error {
	c := n.cache
	value, err := c.options.Store.Get([]byte(markKey))
	if err != nil {
		return err
	}
	var mark uint32
	if len(value) == 4 {
		mark = binary.BigEndian.Uint32(value)
	}
	used := make(map[uint32]bool, len(found))
	for _, e := range found {
		used[e.number] = true
	}
	var free []uint32
	for number := range mark {
		if used[number] {
			continue
		}
		if err := c.options.FS.Remove(c.file(number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		free = append(free, number)
	}
	slices.Reverse(free) // the smallest is used first
	n.mu.Lock()
	defer n.mu.Unlock()
	n.free, n.mark = free, mark
	return nil
}

func (n *numbers) give(number uint32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.free = append(n.free, number)
}

func (n *numbers) take() (uint32, error) {
	for {
		if number, ok := n.pop(); ok {
			return number, nil
		}
		if err := n.grow(); err != nil {
			return 0, err
		}
	}
}

func (n *numbers) pop() (uint32, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	last := len(n.free) - 1
	if last < 0 {
		return 0, false
	}
	number := n.free[last]
	n.free = n.free[:last]
	return number, true
}

// grow adds numbersAtOnce new file numbers to an empty free list. It persists the new upper bound before any of them is
// used.
func (n *numbers) grow() error {
	n.growing.Lock()
	defer n.growing.Unlock()
	n.mu.Lock()
	mark, enough := n.mark, len(n.free) > 0
	n.mu.Unlock()
	if enough { // another goroutine has already added numbers
		return nil
	}
	next := mark + numbersAtOnce
	if err := n.cache.options.Store.Set([]byte(markKey), binary.BigEndian.AppendUint32(nil, next)); err != nil {
		return err
	}
	if err := n.cache.options.SyncStore(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mark = next
	for number := next; number > mark; number-- {
		n.free = append(n.free, number-1)
	}
	return nil
}
