//go:build integration

package simulation

import (
	"fmt"
	"path"
	"time"

	"github.com/firnlog/firn/integration/machine"
)

// removedDirectory moves the directory of a replica out of the log directory while its broker runs.
func removedDirectory(e *episode) {
	e.destroy(e.brokers(), func(n *node) {
		directories := e.spareReplicas(n)
		if len(directories) == 0 {
			return
		}
		directory := oneOf(e.random, directories...)
		e.tracef("%v loses %s", n, directory)
		aside := fmt.Sprint(machine.DataDir, "/removed-", time.Now().UnixNano())
		e.must("remove "+directory, n.files().Rename(directory, aside))
		e.must("sync the removal", n.files().SyncDir(machine.DataDir))
		e.keepBackup(n, directory, func() {
			e.must("put back "+directory, n.files().Rename(aside, directory))
			e.must("sync "+directory, n.files().SyncDir(path.Dir(directory)))
		})
		// The broker notices with the next segment or at its regular check, unless the replica has moved away.
		const regularCheck = 16 * time.Second
		_ = holdsWithin(regularCheck, func() error { _, err := n.files().Stat(directory); return err })
	})
}
