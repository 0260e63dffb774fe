//go:build integration

package simulation

import (
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// fullDisk has another program fill a disk: down to the reserve, or completely. With the overlay the writes of the
// metadata may fail as well. The node must outlive that.
func fullDisk(e *episode) {
	n := e.victimDisk(e.nodes())
	if n == nil {
		return
	}
	defer e.afflict(diskFull, n, nil)()
	free := oneOf[int64](e.random, 60_000, 60_000, 2000, 0)
	databases := e.random.IntN(2) == 0 && free == 0 && e.plan.overlay
	e.tracef("%v has %d bytes free; writes of its databases fail: %v", n, free, databases)
	n.files().SetFreeBytes(free)
	n.impair(func(i *impairment) {
		i.full = true
		if databases {
			i.metadataFails = noSpace
		}
	})
	if _, p := n.current(); p != nil && n.serving() == nil {
		p.mayExit.Store(true) // a start may fail
	}
	e.lastSick(n)
	n.files().SetFreeBytes(1 << 40)
	n.impair(func(i *impairment) { i.full, i.metadataFails = false, nil })
}

func noSpace(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt {
		return syscall.ENOSPC
	}
	return nil
}
