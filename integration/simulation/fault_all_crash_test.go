//go:build integration

package simulation

import (
	"slices"

	"github.com/firnlog/firn/integration/machine"
)

// allCrash ends all nodes at one instant, except those that other episodes have claimed. They return together
// or in turn.
func allCrash(e *episode) {
	nodes := slices.DeleteFunc(e.nodes(), func(n *node) bool { return !e.claim(n) })
	if len(nodes) == 0 {
		return
	}
	e.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	switch e.random.IntN(4) {
	case 0:
		e.crash(machine.LoseNothing, nodes...)
	case 1:
		e.dropVolume(nodes[0])
		e.crash(machine.LoseNothing, nodes[1:]...)
	default:
		e.cutPower(nodes...)
	}
	e.pause()
	var starts []func()
	for _, n := range nodes {
		starts = append(starts, n.start)
	}
	e.healInTurn(starts)
}
