//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
)

// episode is one occurrence of a fault.
type episode struct {
	*actor
	claims    []any
	permanent bool
	counted   bool              // in scheduler.ordinary
	backups   map[string]func() // put back what the fault has destroyed, by the name of the replica's directory
	// unrepaired returns an error while damage is left that the metadata does not show. It may be nil.
	unrepaired func() error
}

func (e *episode) end() {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	for _, thing := range e.claims {
		delete(e.faults.claimed, thing)
	}
	if e.counted {
		e.faults.ordinary--
	}
	if !e.permanent {
		e.faults.transient.Done()
	}
}

// maintenance is claimed by work that needs all nodes in the end, and by faults that destroy data: the loss of one copy
// is repaired before the next. It excludes permanent faults.
const maintenance = "maintenance"

// claim reserves things until the episode ends. A node stands for the right to stop and start it. claim reports false,
// and reserves nothing, if another episode has one of them.
func (e *episode) claim(things ...any) bool {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	if slices.ContainsFunc(things, func(thing any) bool {
		return e.faults.claimed[thing] || thing == maintenance && len(e.faults.lasting) > 0
	}) {
		return false
	}
	if e.faults.claimed == nil {
		e.faults.claimed = map[any]bool{}
	}
	for _, thing := range things {
		e.faults.claimed[thing] = true
	}
	e.claims = append(e.claims, things...)
	return true
}

// release ends a claim early.
func (e *episode) release(thing any) {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	delete(e.faults.claimed, thing)
	e.claims = slices.DeleteFunc(e.claims, func(claimed any) bool { return claimed == thing })
}

// soon polls a condition for some sessions, and reports whether it came true.
func (e *episode) soon(holds func() bool) bool {
	for range 40 {
		if holds() {
			return true
		}
		time.Sleep(e.session / 4)
	}
	return false
}

// maintain claims maintenance, and waits for it if necessary.
func (e *episode) maintain() bool {
	return slices.Contains(e.claims, any(maintenance)) || e.soon(func() bool { return e.claim(maintenance) })
}

// target returns one of the nodes without claiming it: often the controller or the leader of a partition.
func (e *episode) target(among []*node) *node {
	wanted := kafka.NoBroker
	switch all := e.placements(); {
	case e.random.IntN(3) == 0:
		wanted = e.newestImage().Controller
	case e.random.IntN(2) == 0 && len(all) > 0:
		wanted = oneOf(e.random, all...).Leader
	}
	if at := slices.IndexFunc(among, func(n *node) bool { return n.brokerID() == wanted }); at >= 0 {
		return among[at]
	}
	return oneOf(e.random, among...)
}

// victim claims one of the nodes. It returns nil if other episodes keep them all.
func (e *episode) victim(among []*node) (n *node) {
	if !e.soon(func() bool { n = e.target(among); return e.claim(n) }) {
		return nil
	}
	return n
}

// diskOf is claimed for a fault of a node's disks.
type diskOf struct{ *node }

// victimDisk claims the disks of one of the nodes, or returns nil. With the overlay, other episodes may stop and start
// the node meanwhile. Its shutdown then waits for mutexes that are held across disk operations.
func (e *episode) victimDisk(among []*node) (n *node) {
	if !e.soon(func() bool {
		n = e.target(among)
		return e.plan.overlay && e.claim(diskOf{n}) || e.claim(diskOf{n}, n)
	}) {
		return nil
	}
	return n
}

// peersOf returns all other nodes.
func (s *simulation) peersOf(n *node) []*node {
	return slices.DeleteFunc(s.nodes(), func(other *node) bool { return other == n })
}

// pause waits for a moment, for less than a session or for several, and until a quiet stretch is over.
func (e *episode) pause() {
	time.Sleep(upTo(e.random, oneOf(e.random, e.session/10, e.session, 3*e.session, 3*e.session, 8*e.session)))
	e.awaitActivity()
}

// last waits while a fault lasts. Sometimes that is until after the liveness phase, but for at most one node. The node
// is nil for a fault that leaves all nodes healthy, such as an unreachable bucket.
func (e *episode) last(n *node) {
	if e.random.Float64() >= e.faults.permanence {
		e.pause()
		return
	}
	e.stay(n)
}

// stay is last for a fault that is permanent whenever the run allows that.
func (e *episode) stay(n *node) {
	if !e.canSpare(n) || !e.becomePermanent(n) {
		e.pause()
		return
	}
	e.tracef("the fault is permanent")
	e.scheduleAftershocks()
	e.faults.transient.Done()
	<-e.faults.healed
}

// lastSick is last for a node that runs and cannot serve.
func (e *episode) lastSick(n *node) {
	if e.random.IntN(2) == 0 {
		time.Sleep(2 * e.session) // long enough for a handover
	}
	e.last(n)
}

// canSpare reports whether the metadata quorum works without a node.
func (s *simulation) canSpare(n *node) bool { return n == nil || !n.voter || len(s.voters()) >= 3 }

func (e *episode) becomePermanent(n *node) bool {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	if e.faults.claimed[maintenance] && !slices.Contains(e.claims, any(maintenance)) {
		return false
	}
	if n != nil && !slices.Contains(e.faults.outcasts, n) {
		if len(e.faults.outcasts) > 0 {
			return false
		}
		e.faults.outcasts = append(e.faults.outcasts, n)
	}
	e.permanent, e.faults.lasting = true, append(e.faults.lasting, e.name)
	return true
}

// shutDown stops a node cleanly. That must succeed despite all faults but those of its own disks.
func (e *episode) shutDown(n *node) {
	_, p := n.current()
	ofItsDisk := func(c condition) bool { return c.node == n && c.kind.isOfDisk() }
	if err := n.stop(); err != nil && !e.excuse("harmed-disk", slices.ContainsFunc(e.conditionsSince(p.begun), ofItsDisk)) {
		e.failf("failed to stop %v: %v", n, err)
	}
}

// cutPower ends nodes by a power loss.
func (e *episode) cutPower(nodes ...*node) {
	e.crash(oneOf(e.random, machine.LoseSome, machine.LoseAllUnsynced), nodes...)
}

// dropVolume ends a node whose disks drop what was not flushed. The machine keeps running, and so keeps its boot id.
func (e *episode) dropVolume(n *node) {
	if len(e.noteLoss(lostRemounted, n)) == 0 {
		e.halt(machine.LoseNothing, n)
		return
	}
	e.halt(oneOf(e.random, machine.LoseSome, machine.LoseAllUnsynced, machine.LoseAllUnsynced), n)
	e.network.PowerOn(n.host())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.boots--
}

// endWithoutLoss stops or kills a node.
func (e *episode) endWithoutLoss(n *node) {
	if e.random.IntN(2) == 0 {
		e.shutDown(n)
	} else {
		e.crash(machine.LoseNothing, n)
	}
}

// endSomehow stops a node, kills it, cuts its power or drops its volume.
func (e *episode) endSomehow(n *node) {
	oneOf(e.random, e.endWithoutLoss, e.endWithoutLoss, e.dropVolume, func(n *node) { e.cutPower(n) })(n)
}

// healInTurn ends several faults, at once or one after the other.
func (e *episode) healInTurn(heals []func()) {
	staggered := e.random.IntN(2) == 0
	for _, i := range e.random.Perm(len(heals)) {
		heals[i]()
		if staggered {
			time.Sleep(upTo(e.random, 3*e.session))
		}
	}
}

// persist repeats an operator's step until it succeeds. Other faults may delay that, but not a calm cluster.
func (e *episode) persist(what string, step func() error) { e.persistDespite(nil, what, step) }

// persistDespite is persist for a cluster that counts as calm although a node's disk has failed.
func (e *episode) persistDespite(n *node, what string, step func() error) {
	for begun := time.Now(); ; time.Sleep(min(e.session/10+time.Since(begun)/8, 4*e.session)) {
		err := step()
		if err == nil {
			return
		}
		since, calm := e.calmExceptFor(n)
		if calm && min(time.Since(since), time.Since(begun)) > startTimeout || time.Since(begun) > time.Hour {
			e.failf("expected that %s: %v", what, err)
		}
	}
}

// awaitReturn waits until nodes serve, however long other faults delay that.
func (e *episode) awaitReturn(nodes ...*node) {
	for _, n := range nodes {
		e.persist(n.host()+" serves", n.expectServing)
	}
}
