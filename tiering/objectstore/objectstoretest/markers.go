package objectstoretest

import (
	"context"
	"strings"
	"sync"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Markers wraps a bucket, and counts the delete markers that its listings would have to scan if it were versioned.
type Markers struct {
	objectstore.Bucket

	mu      sync.Mutex // guards the fields below
	deleted []string
	passed  int
}

// TakePassed returns the number of delete markers that listings would have scanned, and resets the count.
func (m *Markers) TakePassed() (passed int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	passed, m.passed = m.passed, 0
	return passed
}

// Delete implements objectstore.Bucket.
func (m *Markers) Delete(ctx context.Context, keys ...string) error {
	m.mu.Lock()
	m.deleted = append(m.deleted, keys...)
	m.mu.Unlock()
	return m.Bucket.Delete(ctx, keys...)
}

// List implements objectstore.Bucket.
func (m *Markers) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	m.mu.Lock()
	for _, key := range m.deleted {
		if strings.HasPrefix(key, prefix) && key > after {
			m.passed++
		}
	}
	m.mu.Unlock()
	return m.Bucket.List(ctx, prefix, after, visit)
}
