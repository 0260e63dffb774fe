//go:build integration

package simulation

// remount detaches a volume and mounts it again without a reboot, often before anybody has noticed.
func remount(e *episode) {
	if n := e.victim(e.nodes()); n != nil {
		e.dropVolume(n)
		if e.random.IntN(2) == 0 {
			e.pause()
		}
		n.start()
	}
}
