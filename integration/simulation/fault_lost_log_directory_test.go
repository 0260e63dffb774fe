//go:build integration

package simulation

import "github.com/firnlog/firn/integration/machine"

// lostLogDirectory replaces one of a broker's two log disks by an empty one.
func lostLogDirectory(e *episode) {
	e.destroy(e.brokers(), func(n *node) {
		e.cutPower(n)
		directory := oneOf(e.random, e.logDirectories()...)
		e.tracef("%v loses %s", n, directory)
		e.must("remove "+directory, n.files().RemoveAll(directory))
		e.must("sync the removal", n.files().SyncDir(machine.DataDir))
		e.pause()
		n.start()
	})
}
