package cache

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/firnlog/firn/internal/kafka"
)

// Origin identifies a cached object's partition and end offset, with which the object can be looked up in the manifest.
type Origin struct {
	Partition kafka.TopicIDPartition
	EndOffset int64
}

// originKey is the key prefix of Origin records. They are stored apart from the entries, whose format lacks them.
const originKey = "p"

const originBytes = 16 + 4 + 8

func originKeyOf(id ID) []byte { return append([]byte(originKey), keyOf(id)[len(entryKey):]...) }

func (o Origin) encode() []byte {
	value := append(make([]byte, 0, originBytes), o.Partition.ID[:]...)
	value = binary.BigEndian.AppendUint32(value, uint32(o.Partition.Partition))
	return binary.BigEndian.AppendUint64(value, uint64(o.EndOffset))
}

// loadOrigins reads each entry's Origin from the Store, and deletes Origin records that have no entry. An entry without
// such a record keeps the zero Origin, which matches no manifest.
func (c *Cache) loadOrigins(entries []*entry) error {
	byKey := make(map[string]*entry, len(entries))
	for _, e := range entries {
		byKey[string(originKeyOf(e.id))] = e
	}
	var stale [][]byte
	err := c.options.Store.Scan([]byte(originKey), func(key, value []byte) error {
		e := byKey[string(key)]
		if e == nil || len(value) != originBytes {
			stale = append(stale, bytes.Clone(key))
			return nil
		}
		copy(e.origin.Partition.ID[:], value)
		e.origin.Partition.Partition = int32(binary.BigEndian.Uint32(value[16:]))
		e.origin.EndOffset = int64(binary.BigEndian.Uint64(value[20:]))
		return nil
	})
	for _, key := range stale {
		err = errors.Join(err, c.options.Store.Delete(key))
	}
	return err
}

// Object identifies a remote segment with chunks in the cache.
type Object struct {
	Upload kafka.UUID
	Origin
}

// Objects returns the remote segments with chunks in the cache.
func (c *Cache) Objects() map[Object]struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	objects := map[Object]struct{}{}
	for _, e := range c.known {
		objects[Object{e.id.Upload, e.origin}] = struct{}{}
	}
	return objects
}

// Drop deletes the chunks of the given objects. A chunk that is being read is deleted when it is released.
func (c *Cache) Drop(objects map[Object]struct{}) {
	if len(objects) == 0 {
		return
	}
	var idle []*entry
	c.mu.Lock()
	for _, e := range c.known {
		if _, found := objects[Object{e.id.Upload, e.origin}]; !found {
			continue
		}
		e.dropped = true
		c.forget(e)
		if e.refs == 0 {
			idle = append(idle, e)
		}
	}
	c.mu.Unlock()
	for _, e := range idle {
		c.remove(e)
	}
}

// Files is like Objects, but includes chunks that are being written or deleted. It syncs the directory, so that chunks
// already deleted cannot reappear after a crash.
func (c *Cache) Files() (map[Object]struct{}, error) {
	objects := map[Object]struct{}{}
	c.mu.Lock()
	ready := c.ready
	for _, e := range c.known {
		objects[Object{e.id.Upload, e.origin}] = struct{}{}
	}
	for e := range c.unlisted {
		objects[Object{e.id.Upload, e.origin}] = struct{}{}
	}
	c.mu.Unlock()
	if !ready {
		return nil, errors.New("the disk cache in " + c.options.Dir + " is not loaded")
	}
	if err := c.options.FS.SyncDir(c.options.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return objects, nil
}
