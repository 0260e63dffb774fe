//go:build integration

package simulation

import (
	"strings"
	"syscall"

	"github.com/firnlog/firn/internal/vfs"
)

// logDiskErrors has one log directory return EIO: for all operations, for those that change it, or for syncs. Then the
// volume is mounted again, and the node restarted.
func logDiskErrors(e *episode) {
	e.destroy(e.brokers(), func(n *node) {
		directory, which := oneOf(e.random, e.logDirectories()...), oneOf(e.random, "all", "changes", "syncs")
		e.tracef("%s of %v fails: %s", directory, n, which)
		e.faults.replicasMoved.Store(true)
		written := e.random.Int64N(200)
		n.impair(func(i *impairment) {
			i.logsFail = func(op vfs.Op) error {
				switch {
				case !strings.HasPrefix(op.Name+"/", directory+"/"), which == "changes" && !op.Kind.Changes(),
					which == "syncs" && !strings.HasPrefix(string(op.Kind), string(vfs.OpSync)):
					return nil
				case op.Kind == vfs.OpWrite:
					return vfs.ShortWrite(written, syscall.EIO)
				}
				return syscall.EIO
			}
		})
		e.lastSick(n)
		e.dropVolume(n)
		n.impair(func(i *impairment) { i.logsFail = nil })
		n.start()
	})
}
