package vfs

import (
	"math"
	"sync"
)

// NewGated returns a file system that holds a read lock on gate during each operation. Taking the write lock pauses all
// file systems that share gate, so that they can be cloned at the same instant.
func NewGated(fsys FS, gate *sync.RWMutex) FS {
	return &hookedFS{inner: fsys, around: func(_ Op, perform func(limit int64) error) error {
		gate.RLock()
		defer gate.RUnlock()
		return perform(math.MaxInt64)
	}}
}
