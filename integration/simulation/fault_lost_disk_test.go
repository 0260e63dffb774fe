//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/integration/machine"
)

// lostDiskFault replaces all disks of a node by empty ones.
func lostDiskFault(e *episode) {
	e.replaceDisks(slices.DeleteFunc(e.nodes(), func(n *node) bool { return !e.canSpare(n) }), func(*node) {})
}

// replaceDisks gives one of the nodes empty disks, and calls wiped before it starts again.
func (e *episode) replaceDisks(among []*node, wiped func(*node)) {
	e.destroy(among, func(n *node) {
		var before map[int32][16]byte
		e.persistDespite(n, "the quorum is described", func() (err error) { before, err = e.votes(); return err })
		e.noteLoss(lostDisk, n)
		e.cutPower(n)
		n.wipe()
		wiped(n)
		e.pause()
		n.start()
		e.awaitReturn(n)
		if n.voter {
			e.awaitNewVote(n, before[int32(n.id)])
		}
	})
}

// wipe gives a node that is down empty disks.
func (n *node) wipe() {
	n.s.actor("node").tracef("%v gets empty disks", n)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disks = machine.NewDisks()
}

// awaitNewVote waits until a node votes with another directory than the given one.
func (e *episode) awaitNewVote(n *node, old [16]byte) {
	e.persistDespite(n, n.host()+" votes", func() error {
		votes, err := e.votes()
		if directory, found := votes[int32(n.id)]; err == nil && (!found || directory == old) {
			return fmt.Errorf("the voters are %v", slices.Sorted(maps.Keys(votes)))
		}
		return err
	})
}
