//go:build integration

package simulation

import "github.com/firnlog/firn/metastore/command"

// oldLevel starts the cluster with a release that does not know the newest feature level. Only a rolling upgrade gets
// there.
func oldLevel(a *actor) {
	a.on(configuring, func(a *actor) {
		for _, n := range a.nodes() {
			n.oldRelease.Store(true)
		}
	})
}

// levelOfOldRelease returns the highest feature level that such a release knows.
func (s *simulation) levelOfOldRelease() int16 {
	if s.has("level-2") {
		return command.Level2
	}
	return command.Level1
}
