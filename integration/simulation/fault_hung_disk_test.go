//go:build integration

package simulation

// hungDisk blocks the syncs of a node's log disk, its metadata disk, or both.
func hungDisk(e *episode) { e.hang(false) }

// frozenDisk blocks reads and writes as well.
func frozenDisk(e *episode) { e.hang(true) }

func (e *episode) hang(freezes bool) {
	n := e.victimDisk(e.nodes())
	if n == nil {
		return
	}
	defer e.afflict(diskHung, n, nil)()
	which := oneOf(e.random, "logs", "logs", "metadata", "both")
	e.tracef("%v hangs: %s", n, which)
	n.impair(func(i *impairment) {
		i.logsHang, i.metadataHangs, i.freezes = which != "metadata", which != "logs", freezes
	})
	e.lastSick(n)
	n.impair(func(i *impairment) { i.logsHang, i.metadataHangs, i.freezes = false, false, false })
}
