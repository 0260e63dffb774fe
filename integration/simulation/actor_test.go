//go:build integration

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// actor is one goroutine's view of the simulation: it has the name of its part, and a generator of its own.
type actor struct {
	*simulation
	name     string
	random   *rand.Rand
	path     string // names the generator
	children int
}

func (s *simulation) actor(name string) *actor {
	return &actor{simulation: s, name: name, path: name, random: s.plan.random("actor", name)}
}

// child returns an actor of the same part for another goroutine.
func (a *actor) child() *actor {
	a.children++
	path := fmt.Sprint(a.path, "/", a.children)
	return &actor{simulation: a.simulation, name: a.name, path: path, random: a.plan.random("actor", path)}
}

// set adds settings, as KEY=VALUE, for all nodes. A later value replaces an earlier one.
func (a *actor) set(settings ...string) {
	for _, setting := range settings {
		if !a.defaultTimers || !isTimer(setting) {
			a.settings = append(a.settings, setting)
		}
	}
}

// on registers a hook for a phase. Call it from begin, or from a hook of an earlier phase.
func (a *actor) on(p phase, hook func(a *actor)) {
	child := a.child()
	a.hooks[p] = append(a.hooks[p], func() { hook(child) })
}

// work runs a client from the start of the storm. It must return soon after over reports true.
func (a *actor) work(client func(a *actor)) {
	child := a.child()
	a.working.Go(func() {
		<-a.begun[storm]
		client(child)
	})
}

// over reports whether the clients are to finish. It blocks during a quiet stretch, and slows them down under the
// default timers.
func (a *actor) over() bool {
	if a.defaultTimers && !a.since(healing) {
		time.Sleep(sparsePause)
	}
	a.awaitActivity()
	return a.since(healing)
}

// every calls a check at an interval, from the start of the storm until checks may stop the cluster.
func (a *actor) every(interval time.Duration, check func(a *actor)) {
	child := a.child()
	a.behind.Go(func() {
		for <-a.begun[storm]; !a.since(dismantling); time.Sleep(interval) {
			check(child)
			if a.quiet() {
				time.Sleep(quietCheckInterval)
			}
		}
	})
}

// tracef adds a line to the trace. It must not contain anything that differs between two runs, such as a pointer.
func (a *actor) tracef(format string, args ...any) {
	a.trace.event(a.name, fmt.Sprintf(format, args...))
}

// failf ends the run as failed. It does not return.
func (a *actor) failf(format string, args ...any) {
	failure := &Failure{Check: a.name, Message: fmt.Sprintf(format, args...)}
	a.tracef("FAILED: %s", failure.Message)
	a.exit(a.result(failure))
}

// must fails the run if there is an error.
func (a *actor) must(what string, err error) {
	if err != nil {
		a.failf("failed to %s: %v", what, err)
	}
}

// holdsWithin polls a condition, and reports whether it returned nil in time. If not, the error is its last one.
func holdsWithin(timeout time.Duration, condition func() error) error {
	for begun := time.Now(); ; time.Sleep(10*time.Millisecond + time.Since(begun)/8) {
		if err := condition(); err == nil || time.Since(begun) > timeout {
			return err
		}
	}
}

// within fails the run unless a condition returns nil in time.
func (a *actor) within(timeout time.Duration, what string, condition func() error) {
	if err := holdsWithin(timeout, condition); err != nil {
		a.failf("expected within %v that %s: %v", timeout, what, err)
	}
}

// await fails the run unless a function returns in time.
func (a *actor) await(timeout time.Duration, what string, wait func()) {
	timer := time.AfterFunc(timeout, func() { a.failf("expected within %v that %s", timeout, what) })
	defer timer.Stop()
	wait()
}

// request bounds one request of a client that retries afterwards.
func request() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 30*time.Second)
}
