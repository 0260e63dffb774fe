//go:build integration

package simulation

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/tiering/objectstore"
)

// phase is a step of a run. Parts register hooks for a phase with actor.on, and the phase ends when all have returned.
type phase int

const (
	configuring phase = iota // no node runs; parts change settings
	preparing                // all nodes serve; workloads create their topics
	storm                    // clients work, and faults overlap
	liveness                 // clients work; only the permanent faults are left
	healing                  // all faults have ended, and all nodes serve; clients finish
	settling                 // clients have finished; parts wait for what they have started, such as reassignments
	checking                 // the cluster is quiet; checks only read
	probing                  // checks may change the cluster, for example its leaders
	dismantling              // checks may stop the cluster, for example to restore it
	phases
)

func (p phase) String() string {
	return [...]string{
		"configuring", "preparing", "storm", "liveness", "healing", "settling", "checking", "probing", "dismantling",
	}[p]
}

// simulation is one run: a cluster, its clients, and what is known about both.
type simulation struct {
	plan    plan
	parts   []part
	strict  bool // no fault may lose a committed record
	trace   *trace
	exit    func(Result) // ends the process after a failure
	network *network.Memory
	bucket  *objectstore.Memory

	// Parts change these fields while configuring, and only read them later.
	session   time.Duration  // after which a broker is fenced; the unit of most waits
	settings  []string       // of all nodes
	undoLimit time.Duration  // firn.tier.undo.ms
	queues    []*queueLedger // of the share group
	migration *migration     // nil without a link
	hooks     [phases][]func()
	equip     []func(*node, *firn.Dependencies) // called before each start of a node
	onStart   []func(*node, *firn.Node)         // called after each successful start, before the node counts as serving
	onLog     []func(*node, slog.Record)        // called for each line that a node logs
	onSetback []func(setback)                   // called after a disaster, while no node runs

	backupInterval time.Duration // 0 without the backup
	pipeline       *pipeline     // nil without the chained jobs
	committer      *committer    // nil without the part offset-commits

	defaultTimers bool // set ignores timers; the first part decides this

	begun    [phases]chan struct{} // closed when a phase begins
	working  sync.WaitGroup        // the goroutines of workloads
	behind   sync.WaitGroup        // other goroutines, which must end with the run
	ended    context.Context       // is done at the end of the run
	faults   scheduler
	observer observer
	model    model
	past     faultHistory
	wires    wires
	schemas  schemaLedger

	alterations alterations

	mu      sync.Mutex // guards the fields below
	members []*node
	topics  []*topic
	reached map[string]int
}

func newSimulation(p plan, trace *trace) *simulation {
	s := &simulation{
		plan: p, parts: p.draw(allParts()), trace: trace, network: network.NewMemory(), bucket: objectstore.NewMemory(),
		session: time.Second, reached: map[string]int{},
	}
	s.strict = !s.has("losses")
	s.model.exemptions, s.model.ofLossSeeds = Exemptions(), ofLossSeeds()
	s.model.excused = make([]atomic.Int64, len(s.model.exemptions))
	s.faults.healed, s.past.changed = make(chan struct{}), make(chan struct{})
	for i := range s.begun {
		s.begun[i] = make(chan struct{})
	}
	for _, path := range rarePaths() {
		s.reached[path.name] = 0
	}
	return s
}

// startTimeout is how long a node may take to serve when nothing is in its way.
const startTimeout = 2 * time.Minute

func (s *simulation) run() {
	a := s.actor("simulation")
	ended, end := context.WithCancel(context.Background())
	s.ended = ended
	drawn := s.result(nil)
	a.tracef("seed %d is a %s seed, and draws %v", drawn.Seed, drawn.Kind, drawn.Parts)
	close(s.begun[configuring])
	for _, p := range s.parts {
		if p.begin != nil {
			p.begin(s.actor(p.name))
		}
	}
	s.runHooks(configuring)
	s.equip = append(s.equip, s.trace.hashBytes)
	for _, n := range s.nodes() {
		n.start()
	}
	a.awaitServing(s.nodes()...)
	s.enter(a, preparing)
	s.enter(a, storm)
	s.storm()
	s.enter(a, liveness)
	s.heal(a)
	s.enter(a, healing)
	a.await(10*time.Minute, "the clients finish", s.working.Wait)
	for p := settling; p < phases; p++ {
		s.enter(a, p)
	}
	end()
	s.stopAll(a)
	a.await(10*time.Minute, "all goroutines of the simulation end", s.behind.Wait)
}

func (s *simulation) enter(a *actor, p phase) {
	a.tracef("phase %v", p)
	close(s.begun[p])
	s.runHooks(p)
}

// runHooks runs the hooks of a phase in the order of their registration. Those of the liveness phase run side by side,
// since each measures time from its start.
func (s *simulation) runHooks(p phase) {
	var running sync.WaitGroup
	for _, hook := range s.hooks[p] {
		running.Go(hook)
		if p != liveness {
			running.Wait()
		}
	}
	running.Wait()
}

// since reports whether a phase has begun.
func (s *simulation) since(p phase) bool {
	select {
	case <-s.begun[p]:
		return true
	default:
		return false
	}
}

// has reports whether the run has drawn a part.
func (s *simulation) has(name string) bool {
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.name == name })
}

// reach counts how often the run has taken one of rarePaths.
func (s *simulation) reach(path string, times int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.reached[path]; !known {
		panic("add a row to rarePaths for: " + path)
	}
	s.reached[path] += times
}

func (s *simulation) timesReached(path string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reached[path]
}

func (s *simulation) result(failure *Failure) Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	result := Result{
		Seed: s.plan.seed, Failure: failure, Reached: maps.Clone(s.reached), Hash: s.trace.sum(), FakeTime: s.trace.elapsed(),
		Excused: map[string]int{}, Kind: Loss,
	}
	if s.strict {
		result.Kind = Strict
	}
	for i, e := range s.model.exemptions {
		if times := s.model.excused[i].Load(); times > 0 {
			result.Excused[e.Name] = int(times)
		}
	}
	for _, p := range s.parts {
		if !slices.ContainsFunc(checkers(), func(checker part) bool { return checker.name == p.name }) {
			result.Parts = append(result.Parts, p.name)
		}
	}
	return result
}
