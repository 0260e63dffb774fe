package simulation

// oldLevel starts the cluster with a release that knows only feature level 1.
func oldLevel(a *actor) {
	a.on(configuring, func(a *actor) {
		for _, n := range a.nodes() {
			n.oldRelease.Store(true)
		}
	})
}
