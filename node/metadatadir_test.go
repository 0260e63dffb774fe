package node

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/vfs"
)

// startError stops the node, lets damage change its dependencies, and returns why it does not start again.
func (n *memoryNode) startError(damage func(*Dependencies)) string {
	n.t.Helper()
	n.stopAll()
	deps := n.deps
	deps.Registry = prometheus.NewRegistry()
	damage(&deps)
	started, err := Start(n.t.Context(), n.config, deps)
	if err == nil {
		n.t.Fatalf("the node started, and stopped with %v", started.Stop(n.t.Context()))
	}
	return err.Error()
}

func TestMetadataLockThatFailsIsNotBlamedOnAnotherProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		message := startMemoryNode(t, vfs.NewMem(), pebblevfs.NewMem()).startError(func(deps *Dependencies) {
			deps.FS = brokenDisk(deps.FS, "data/metadata/.lock")
		})
		if strings.Contains(message, "in use") || !strings.Contains(message, "check its disk") {
			t.Error(message)
		}
	})
}

func TestMetadataThatIsCorruptNamesTheNextStep(t *testing.T) {
	for _, prefix := range []string{"raft/MANIFEST", "state/MANIFEST", "raft/0"} {
		t.Run(prefix, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				message := startMemoryNode(t, vfs.NewMem(), pebblevfs.NewMem()).startError(func(deps *Dependencies) {
					corruptFiles(t, deps.PebbleFS, "data/metadata/"+prefix)
				})
				if !strings.Contains(message, "the metadata in data/metadata is corrupt") ||
					!strings.Contains(message, "`firn restore`") {
					t.Error(message)
				}
			})
		})
	}
}

// corruptFiles changes a byte near the start of each file whose path has a prefix.
func corruptFiles(t *testing.T, files pebblevfs.FS, prefix string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := files.PathDir(prefix)
	names, err := files.List(dir)
	check(err)
	for _, name := range names {
		if path := files.PathJoin(dir, name); strings.HasPrefix(path, prefix) {
			file, err := files.OpenReadWrite(path, "")
			check(err)
			content, err := io.ReadAll(file)
			check(err)
			if len(content) > 20 {
				_, err = file.WriteAt([]byte{^content[20]}, 20)
				check(err)
			}
			check(file.Close())
		}
	}
}
