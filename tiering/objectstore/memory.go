package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Memory is an in-memory Bucket, mainly for tests and simulations. Wrap it in objectstoretest.Faulty to inject faults.
type Memory struct {
	mu      sync.Mutex // guards the fields below
	objects map[string][]byte
	etags   map[string]string
	dirs    map[string]int // how many objects lie below each directory
	history memoryHistory
}

var _ Bucket = (*Memory)(nil)

// NewMemory makes an empty bucket.
func NewMemory() *Memory {
	return &Memory{objects: map[string][]byte{}, etags: map[string]string{}, dirs: map[string]int{}}
}

// Clone copies the bucket as it is at this instant. Objects are immutable, so they are shared.
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Memory{objects: maps.Clone(m.objects), etags: maps.Clone(m.etags), dirs: maps.Clone(m.dirs),
		history: m.history.clone()}
}

// String lists the bucket, one object a line: key, size and checksum.
func (m *Memory) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		object := m.objects[key]
		fmt.Fprintf(&text, "%s %d bytes crc32c %08x\n", key, len(object), crc32.Checksum(object, Castagnoli))
	}
	return text.String()
}

// Put implements Bucket.
func (m *Memory) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options PutOptions) error {
	if err := CheckPut(OpPut, m.name(), key, size); err != nil {
		return err
	}
	object := make([]byte, 0, size)
	err := ForEachBlock(ctx, body, 0, size, func(block []byte) error {
		object = append(object, block...)
		return nil
	})
	if err != nil {
		return m.failure(OpPut, key, nil, err)
	}
	if got := crc32.Checksum(object, Castagnoli); options.HasCRC32C && got != options.CRC32C {
		return m.failure(OpPut, key, ErrChecksum, ChecksumMismatch(options.CRC32C, got))
	}
	if options.Sent != nil {
		options.Sent(size)
	}
	_, err = m.store(OpPut, key, object, func() bool { return true })
	return err
}

// PutIfAbsent implements Bucket.
func (m *Memory) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	if err := CheckPut(OpPutIfAbsent, m.name(), key, int64(len(data))); err != nil {
		return false, err
	}
	if err := ctx.Err(); err != nil {
		return false, m.failure(OpPutIfAbsent, key, nil, err)
	}
	return m.store(OpPutIfAbsent, key, bytes.Clone(data), func() bool {
		_, exists := m.objects[key]
		return !exists
	})
}

// store writes an object if allowed returns true. It calls allowed under the lock.
func (m *Memory) store(operation Operation, key string, object []byte, allowed func() bool) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkDirs(key); err != nil {
		return false, m.failure(operation, key, ErrInvalidKey, err)
	}
	if !allowed() {
		return false, nil
	}
	m.set(key, object)
	return true, nil
}

// set stores object as the current version of key. The caller must hold mu.
func (m *Memory) set(key string, object []byte) {
	if old, exists := m.objects[key]; exists {
		m.history.add(key, Noncurrent, old)
	} else {
		for _, dir := range Parents(key) {
			m.dirs[dir]++
		}
	}
	m.objects[key], m.etags[key] = object, strconv.FormatUint(uint64(crc32.Checksum(object, Castagnoli)), 16)
}

// checkDirs rejects a key that is a directory of another key, or is below another key.
func (m *Memory) checkDirs(key string) error {
	if m.dirs[key] > 0 {
		return errors.New("it is already a prefix of other keys")
	}
	for _, dir := range Parents(key) {
		if _, exists := m.objects[dir]; exists {
			return fmt.Errorf("%s is already an object", dir)
		}
	}
	return nil
}

// Get implements Bucket.
func (m *Memory) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if err := CheckGet(OpGet, m.name(), key, offset); err != nil {
		return 0, err
	}
	if len(dst) == 0 {
		return 0, nil
	}
	object, etag, err := m.object(ctx, OpGet, key)
	if err == nil {
		err = CheckETag(ctx, m.name(), key, etag, time.Time{})
	}
	if err != nil {
		return 0, err
	}
	n := copy(dst, object[min(offset, int64(len(object))):])
	if n < len(dst) {
		return n, PastEnd(m.name(), key, offset+int64(len(dst)), int64(len(object)))
	}
	return n, nil
}

// Stat implements Bucket.
func (m *Memory) Stat(ctx context.Context, key string) (ObjectInfo, error) {
	if err := CheckGet(OpStat, m.name(), key, 0); err != nil {
		return ObjectInfo{}, err
	}
	object, etag, err := m.object(ctx, OpStat, key)
	if err != nil {
		return ObjectInfo{}, err
	}
	return ObjectInfo{Key: key, Size: int64(len(object)), ETag: etag}, nil
}

func (m *Memory) object(ctx context.Context, operation Operation, key string) (_ []byte, etag string, _ error) {
	if err := ctx.Err(); err != nil {
		return nil, "", m.failure(operation, key, nil, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	object, exists := m.objects[key]
	if !exists {
		return nil, "", m.failure(operation, key, ErrNotFound, nil)
	}
	return object, m.etags[key], nil
}

// List implements Bucket. It lists the bucket as it was at the call.
func (m *Memory) List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error {
	for _, info := range m.snapshot(prefix, startAfter) {
		if err := ctx.Err(); err != nil {
			return m.failure(OpList, prefix, nil, err)
		}
		if err := visit(info); err != nil {
			return IgnoreSkipAll(err)
		}
	}
	return nil
}

func (m *Memory) snapshot(prefix, startAfter string) []ObjectInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	var infos []ObjectInfo
	for key, object := range m.objects {
		if strings.HasPrefix(key, prefix) && key > startAfter {
			infos = append(infos, ObjectInfo{Key: key, Size: int64(len(object)), ETag: m.etags[key]})
		}
	}
	slices.SortFunc(infos, func(a, b ObjectInfo) int { return strings.Compare(a.Key, b.Key) })
	return infos
}

// Delete implements Bucket.
func (m *Memory) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if err := CheckGet(OpDelete, m.name(), key, 0); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return m.failure(OpDelete, "", nil, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range keys {
		if _, exists := m.objects[key]; !exists {
			continue
		}
		m.history.add(key, Noncurrent, m.objects[key])
		m.history.add(key, DeleteMarker, nil)
		delete(m.objects, key)
		delete(m.etags, key)
		for _, dir := range Parents(key) {
			m.dirs[dir]--
			if m.dirs[dir] == 0 {
				delete(m.dirs, dir)
			}
		}
	}
	return nil
}

func (m *Memory) name() string { return "memory" }

func (m *Memory) failure(operation Operation, key string, kind, cause error) error {
	return LocalFailure(operation, m.name(), key, kind, cause)
}
