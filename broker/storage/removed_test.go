package storage

import (
	"io/fs"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

func TestADirectoryThatIsRemovedDuringATruncationFailsOnlyItsLog(t *testing.T) {
	d := verified(t)
	var removed atomic.Bool
	d.fs = vfs.NewFaulty(d.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && op.Name == scenarioFolder && removed.Load() {
			return fs.ErrNotExist
		}
		return nil
	})
	m, l := d.open(t, Config{})
	l.Follow(5)
	removed.Store(true)
	if err := l.TruncateAs(5, 10); err == nil || l.Err() == nil || l.dir().err() != nil {
		t.Errorf("the truncation returns %v, and the log directory has the error %v", err, l.dir().err())
	}
	_ = m.Close() // it repeats the log's error
}
