package node

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/internal/vfs"
)

// A log directory may fail while the node probes the bucket: the logs are open then, and the parts that must know of it
// are not there yet. The first write finds it, and the cluster learns it.
func TestADirectoryThatFailsDuringTheStartIsSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, databases := vfs.NewMem(), pebblevfs.NewMem()
		n := startMemoryNode(t, disk, databases, twoDirectories)
		n.createTopic("t", spread)
		var away []int32
		for p := range int32(spread) {
			if err := n.produce("t", p, "before"); err != nil {
				t.Fatal(err)
			}
			if hasFolder(t, disk, "two", p) {
				away = append(away, p)
			}
		}
		n.stopAll()

		var failing atomic.Bool
		n = startMemoryNode(t, vfs.NewFaulty(disk, func(op vfs.Op) error {
			if strings.Contains(op.Name, "/data/bucket/probe") {
				failing.Store(true)
			}
			if failing.Load() && strings.HasPrefix(op.Name, "data/two/") && op.Kind.Changes() {
				return syscall.EIO
			}
			return nil
		}), databases, twoDirectories)
		n.failed = "data/two"
		if !failing.Load() {
			t.Fatal("the node has not probed the bucket")
		}
		if code := n.answers("t", away[0])["Produce"]; code != kerr.KafkaStorageError.Code {
			t.Errorf("the produce that finds the failure: %v", kerr.ErrorForCode(code))
		}
		synctest.Wait()
		n.expectOffline("t", "two", away)
	})
}
