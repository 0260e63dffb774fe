package vfs

import (
	"math"
	"time"
)

// NewSlowSync returns a file system that delays each file or directory sync by takes(). Writes are not delayed, since
// they only reach the page cache.
func NewSlowSync(fsys FS, takes func() time.Duration) FS {
	return &hookedFS{inner: fsys, around: func(op Op, perform func(limit int64) error) error {
		switch op.Kind {
		case OpSync, OpSyncData, OpSyncDir:
			<-time.After(takes())
		}
		return perform(math.MaxInt64)
	}}
}
