//go:build integration

package simulation

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// scheduler runs the episodes of faults. They overlap, unless they claim the same thing.
type scheduler struct {
	transient sync.WaitGroup // episodes, until they end or become permanent
	all       sync.WaitGroup
	healed    chan struct{} // closed when the permanent faults are to end
	// permanence is the chance that a fault stays. In half of the seeds it is 0, because maintenance needs all nodes.
	permanence float64
	// replicasMoved is set once a fault may have made the cluster change assignments by itself.
	replicasMoved  atomic.Bool
	checkpointLost atomic.Bool // the newest checkpoint was deleted or is incomplete, and has no successor yet
	objects        objectDefects
	files          atomic.Pointer[[]*segmentFile] // that have been overwritten
	// leftovers has the keys of the objects that the bucket had at a restore or a quorum recovery; see isUntraced.
	leftovers          sync.Map
	verdicts           sync.Map // of each restore with a restore point, by the key of the checkpoint that it has written
	setbacks, restores atomic.Int64
	restoreAttempts    atomic.Int64
	quorumRecoveries   atomic.Int64
	restoring          atomic.Bool // the command runs
	aftershocks        atomic.Bool // they have been scheduled
	// almostFull is when a node last saw less than a tenth of a disk free, in Unix nanoseconds. Its uploads then do not
	// wait for a restore point.
	almostFull atomic.Int64
	// firstWaiver is when the operator first collected garbage without a checkpoint, in Unix nanoseconds; 0 if never.
	firstWaiver atomic.Int64

	mu         sync.Mutex // guards the fields below
	claimed    map[any]bool
	ordinary   int      // episodes of such faults that have begun and not ended, in a strict seed
	outcasts   []*node  // nodes with a permanent fault
	lasting    []string // the names of the permanent faults
	quietUntil time.Time
}

// faultsTimeout is far above what all episodes of a run take.
const faultsTimeout = 3 * time.Hour

// storm starts episodes of the drawn faults, and returns when all have ended that are not permanent.
func (s *simulation) storm() {
	random := s.plan.random("storm")
	length := min(time.Duration(oneOf(random, 10, 20, 40))*s.session, 80*time.Second)
	for _, p := range s.parts {
		if p.alone {
			s.schedule(p, s.actor(p.name), 0, s.session)
			s.actor("simulation").await(faultsTimeout, p.name+" ends", s.faults.transient.Wait)
		}
	}
	faults := s.drawnFaults()
	if s.defaultTimers {
		random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		s.strike(faults[:len(faults)/2], length)
		faults = faults[len(faults)/2:]
		s.actor("default-timers/idle").idleForHours()
	}
	s.faults.permanence = oneOf(random, 0, 0, 0.3, 0.7)
	s.strike(faults, length)
}

// strike starts episodes of some faults within a time, and waits for those that are not permanent.
func (s *simulation) strike(faults []part, length time.Duration) {
	for _, p := range faults {
		a := s.actor(p.name)
		episodes := oneOf(a.random, 1, 1, 2, 3)
		if s.defaultTimers || s.strict && p.overlap == destroying { // each takes long, or makes the others wait
			episodes = 1
		}
		for range episodes {
			within := length
			if a.random.IntN(8) == 0 || p.early && a.random.IntN(3) > 0 {
				within = s.session
			}
			s.schedule(p, a.child(), 0, within)
		}
	}
	time.Sleep(length)
	s.actor("simulation").await(faultsTimeout, "the faults end", s.faults.transient.Wait)
}

func (s *simulation) drawnFaults() []part {
	return slices.DeleteFunc(slices.Clone(s.parts), func(p part) bool { return p.strike == nil || p.alone })
}

// schedule starts an episode at a random time of an interval that begins after a delay.
func (s *simulation) schedule(p part, a *actor, delay, interval time.Duration) {
	e := &episode{actor: a}
	s.faults.transient.Add(1)
	s.faults.all.Go(func() {
		defer e.end()
		time.Sleep(delay)
		e.awaitTurn(interval)
		if e.admit(p.overlap) {
			p.strike(e)
		}
	})
}

// scheduleAftershocks repeats some of the drawn faults once the cluster has adapted to a permanent one.
func (e *episode) scheduleAftershocks() {
	if e.faults.aftershocks.Swap(true) {
		return
	}
	for _, p := range e.drawnFaults() {
		if a := e.simulation.actor(p.name + "/again"); e.random.IntN(2) == 0 {
			a.name = p.name
			e.schedule(p, a, 3*e.session, 10*e.session)
		}
	}
}

// awaitTurn waits for a random time. Half of the episodes then wait for another fault to begin or end, so
// that they hit a failover or a recovery in progress.
func (e *episode) awaitTurn(length time.Duration) {
	time.Sleep(upTo(e.random, length))
	if e.random.IntN(2) == 0 {
		return
	}
	select {
	case <-e.past.nextChange():
		time.Sleep(upTo(e.random, oneOf(e.random, 10*time.Millisecond, e.session/4, 2*e.session)))
	case <-time.After(4 * e.session):
	}
}

// heal ends the permanent faults, and waits for all nodes.
func (s *simulation) heal(a *actor) {
	close(s.faults.healed)
	a.await(faultsTimeout, "the permanent faults end", s.faults.all.Wait)
	a.awaitServing(s.nodes()...)
}

// permanentFaults returns the nodes that keep a fault through the liveness phase, and the names of all such faults.
func (s *simulation) permanentFaults() (outcasts []*node, names []string) {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	return slices.Clone(s.faults.outcasts), slices.Clone(s.faults.lasting)
}

// quietCheckInterval is added to the interval of periodic checks during a quiet stretch.
const quietCheckInterval = 10 * time.Second

// keepQuiet makes the clients rest for a time, and waits for that. Faults that are in force last as long.
func (e *episode) keepQuiet(length time.Duration) {
	if e.claim("quiet stretch") {
		e.claims = e.claims[:len(e.claims)-1] // never released: one stretch in a run costs enough
		e.rest(length)
	}
	e.awaitActivity()
}

// rest makes the clients rest for a time, and does not wait.
func (a *actor) rest(length time.Duration) {
	a.tracef("clients rest for %v", length)
	a.faults.mu.Lock()
	defer a.faults.mu.Unlock()
	if until := time.Now().Add(length); until.After(a.faults.quietUntil) {
		a.faults.quietUntil = until
	}
}

func (s *simulation) quietLeft() time.Duration {
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	return time.Until(s.faults.quietUntil)
}

// quiet reports whether the clients are going to rest for long, or have finished while long timers run.
func (s *simulation) quiet() bool {
	return s.quietLeft() > 3*quietCheckInterval || s.defaultTimers && s.since(settling)
}

func (s *simulation) awaitActivity() {
	for left := s.quietLeft(); left > 0; left = s.quietLeft() {
		time.Sleep(left)
	}
}
