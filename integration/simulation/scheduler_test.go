package simulation

import (
	"slices"
	"sync"
	"time"
)

// scheduler runs the episodes of faults. They overlap, unless they claim the same thing.
type scheduler struct {
	transient sync.WaitGroup // episodes, until they end or become permanent
	all       sync.WaitGroup
	healed    chan struct{} // closed when the permanent faults are to end

	mu       sync.Mutex // guards the fields below
	claimed  map[any]bool
	outcasts []*node  // nodes with a permanent fault
	lasting  []string // the names of the permanent faults
}

// episode is one occurrence of a fault.
type episode struct {
	*actor
	claims    []any
	permanent bool
}

// storm starts episodes of the drawn faults, and returns when all have ended that are not permanent.
func (s *simulation) storm() {
	s.faults.healed = make(chan struct{})
	random := s.plan.random("storm")
	length := time.Duration(oneOf(random, 15, 30, 60)) * s.session
	for _, p := range s.parts {
		if p.strike == nil {
			continue
		}
		a := s.actor(p.name)
		for range 1 + a.random.IntN(3) {
			e, at := &episode{actor: a.child()}, upTo(a.random, length)
			s.faults.transient.Add(1)
			s.faults.all.Go(func() {
				defer e.end()
				time.Sleep(at)
				p.strike(e)
			})
		}
	}
	time.Sleep(length)
	s.actor("simulation").await(time.Hour, "the faults end", s.faults.transient.Wait)
}

// heal ends the permanent faults, and waits for all nodes.
func (s *simulation) heal(a *actor) {
	close(s.faults.healed)
	a.await(time.Hour, "the permanent faults end", s.faults.all.Wait)
	a.awaitServing(s.nodes()...)
}

// permanentFaults returns the nodes that keep a fault through the liveness phase, and the names of all such faults.
func (s *simulation) permanentFaults() (outcasts []*node, names []string) {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	return slices.Clone(s.faults.outcasts), slices.Clone(s.faults.lasting)
}

func (e *episode) end() {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	for _, thing := range e.claims {
		delete(e.faults.claimed, thing)
	}
	if !e.permanent {
		e.faults.transient.Done()
	}
}

// claim reserves things, such as a node or "bucket", until the episode ends. It reports false, and reserves nothing, if
// another episode has one of them.
func (e *episode) claim(things ...any) bool {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	if slices.ContainsFunc(things, func(thing any) bool { return e.faults.claimed[thing] }) {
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

// victim claims a node, and with it the right to stop and start it. It returns nil if all are claimed.
func (e *episode) victim() *node {
	nodes := e.nodes()
	for _, i := range e.random.Perm(len(nodes)) {
		if e.claim(nodes[i]) {
			return nodes[i]
		}
	}
	return nil
}

// pause waits for less than a session or for several.
func (e *episode) pause() {
	time.Sleep(upTo(e.random, time.Duration(oneOf(e.random, 1, 3, 8))*e.session))
}

// last waits while a fault lasts. Sometimes that is until after the liveness phase, but for at most one node. The node
// is nil for a fault that leaves all nodes healthy, such as an unreachable bucket.
func (e *episode) last(n *node) {
	if e.random.IntN(4) > 0 || !e.becomePermanent(n) {
		e.pause()
		return
	}
	e.tracef("the fault is permanent")
	e.faults.transient.Done()
	<-e.faults.healed
}

func (e *episode) becomePermanent(n *node) bool {
	e.faults.mu.Lock()
	defer e.faults.mu.Unlock()
	if n != nil && !slices.Contains(e.faults.outcasts, n) {
		if len(e.faults.outcasts) > 0 {
			return false
		}
		e.faults.outcasts = append(e.faults.outcasts, n)
	}
	e.permanent, e.faults.lasting = true, append(e.faults.lasting, e.name)
	return true
}
