package simulation

import "time"

// removedDirectory removes the directory of a replica while its broker runs.
func removedDirectory(e *episode) {
	e.destroy(e.brokers(), func(n *node) {
		directories := e.spareReplicas(n)
		if len(directories) == 0 {
			return
		}
		directory := oneOf(e.random, directories...)
		e.tracef("%v loses %s", n, directory)
		e.must("remove "+directory, n.files().RemoveAll(directory))
		// The broker notices with the next segment or at its regular check, unless the replica has moved away.
		const regularCheck = 16 * time.Second
		_ = holdsWithin(regularCheck, func() error { _, err := n.files().Stat(directory); return err })
	})
}
