package objectstore

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// memoryHistory holds the noncurrent versions and delete markers of a versioned Memory.
type memoryHistory struct {
	byKey  map[string][]memoryVersion // each key's versions, oldest first; nil if versioning is off
	lastID int
	locked bool
}

// memoryVersion is a noncurrent version with its data, or a delete marker, whose data is nil.
type memoryVersion struct {
	Version
	data []byte
}

// NewVersionedMemory makes an empty bucket that keeps deleted and overwritten objects, like a versioned S3 bucket.
func NewVersionedMemory() *Memory {
	m := NewMemory()
	m.history.byKey = map[string][]memoryVersion{}
	return m
}

func (h *memoryHistory) add(key string, kind VersionKind, data []byte) {
	if h.byKey != nil {
		h.lastID++
		h.byKey[key] = append(h.byKey[key], memoryVersion{Version{Key: key, ID: strconv.Itoa(h.lastID), Kind: kind}, data})
	}
}

func (h *memoryHistory) clone() memoryHistory {
	clone := *h
	clone.byKey = maps.Clone(h.byKey)
	for key, versions := range clone.byKey {
		clone.byKey[key] = slices.Clone(versions)
	}
	return clone
}

// SetLocked switches Object Lock on or off for all noncurrent versions.
func (m *Memory) SetLocked(locked bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.history.locked = locked
}

// AllVersions yields the key and content of each noncurrent version and each object. The content must not be modified.
func (m *Memory) AllVersions() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		frozen := m.Clone()
		for _, version := range frozen.versions("") {
			if version.Kind == Noncurrent && !yield(version.Key, version.data) {
				return
			}
		}
		for _, key := range slices.Sorted(maps.Keys(frozen.objects)) {
			if !yield(key, frozen.objects[key]) {
				return
			}
		}
	}
}

func (m *Memory) versions(prefix string) (all []memoryVersion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, versions := range m.history.byKey {
		if strings.HasPrefix(key, prefix) {
			all = append(all, versions...)
		}
	}
	slices.SortStableFunc(all, func(a, b memoryVersion) int { return strings.Compare(a.Key, b.Key) })
	return all
}

// ListVersions implements Versions. Like S3, it lists the newest version of a key first.
func (m *Memory) ListVersions(ctx context.Context, prefix string, visit func(Version) error) error {
	if err := ctx.Err(); err != nil {
		return m.failure(OpList, prefix, nil, err)
	}
	for _, version := range slices.Backward(m.versions(prefix)) {
		if err := visit(version.Version); err != nil {
			return err
		}
	}
	return nil
}

// DeleteVersion implements Versions. As in S3, an object comes back if only its delete marker is deleted.
func (m *Memory) DeleteVersion(ctx context.Context, version Version) error {
	key := version.Key
	if err := ctx.Err(); err != nil {
		return m.failure(OpDelete, key, nil, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.history.locked && version.Kind == Noncurrent {
		return m.failure(OpDelete, key, ErrLocked, ErrLiftLock)
	}
	rest := slices.DeleteFunc(m.history.byKey[key], func(v memoryVersion) bool { return v.ID == version.ID })
	if last := len(rest) - 1; last >= 0 && rest[last].Kind == Noncurrent && m.objects[key] == nil {
		m.set(key, rest[last].data)
		rest = rest[:last]
	}
	delete(m.history.byKey, key)
	if len(rest) > 0 {
		m.history.byKey[key] = rest
	}
	return nil
}
