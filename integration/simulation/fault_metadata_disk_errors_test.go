//go:build integration

package simulation

import (
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// metadataDiskErrors has the writes or syncs of a node's databases return EIO. The node exits, and fails to start until
// the volume is mounted again.
func metadataDiskErrors(e *episode) {
	n := e.victim(e.nodes())
	if n == nil || !e.claim(diskOf{n}) {
		return
	}
	defer e.afflict(diskFailed, n, nil)()
	failing := []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo}
	if e.random.IntN(2) == 0 {
		failing = append(failing, errorfs.OpFileWrite, errorfs.OpFileWriteAt)
	}
	n.impair(func(i *impairment) {
		i.metadataFails = func(op errorfs.Op) error {
			if slices.Contains(failing, op.Kind) {
				return syscall.EIO
			}
			return nil
		}
	})
	e.lastSick(n)
	e.dropVolume(n)
	n.impair(func(i *impairment) { i.metadataFails = nil })
	n.start()
}
