package node

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/state"
)

// A node whose metadata cannot be written out says so to whoever asks whether it is ready, as long as that lasts.
func TestANodeWhoseDatabaseCannotFlushIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		databases := errorfs.Wrap(pebblevfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if failing.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
				return syscall.EACCES
			}
			return nil
		}))
		n := startMemoryNode(t, vfs.NewMem(), databases)
		failing.Store(true)
		batch := n.base.State.NewBatch()
		batch.Set(state.SpaceCache, []byte("large"), make([]byte, 8<<20)) // more than is kept in memory
		if err := batch.Commit(state.Unsynced); err != nil {
			t.Fatal(err)
		}
		batch.Close()
		time.Sleep(time.Minute)
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "data/metadata/state") {
			t.Errorf("it says %v", err)
		}
		failing.Store(false)
		time.Sleep(5 * time.Second)
		if err := n.Ready(); err != nil {
			t.Error(err)
		}
	})
}
