//go:build integration

package simulation

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// part is the registration of a feature, a workload, a fault or a checker.
type part struct {
	name string // unique among all parts
	// chance is the share of seeds that draw the part. Leaving parts out makes the others run deeper.
	chance float64
	// lossChance replaces chance in a loss seed, for a part that leads to losses. 0 keeps it.
	lossChance float64
	// needs names parts of earlier rows or tables without which this one is left out.
	needs []string
	// excludes names parts of later rows or tables that are left out with this one.
	excludes []string
	// overlay marks a part that makes a goroutine wait while it holds a mutex, which stops fake time in Go's own
	// runtime, or that would open real sockets.
	overlay bool
	// early marks a fault that mostly strikes at the start of the storm, in the first leader epoch.
	early bool
	// alone marks a fault that strikes once before the storm, because its check needs a calm cluster.
	alone bool
	// overlap says which other faults may be in force together with this one in a strict seed.
	overlap overlap
	// begin runs before the nodes start. It changes settings, and registers what the part does later.
	begin func(a *actor)
	// strike takes the place of begin in a fault. It runs once for each episode.
	strike func(e *episode)
}

func allParts() []part { return slices.Concat(features(), workloads(), faults(), checkers()) }

// plan decides what a run consists of.
type plan struct {
	seed          uint64
	with, without []string
	overlay       bool
	minimal       bool // only the parts of every run, and those in with
}

func (p plan) validate() error {
	for _, name := range slices.Concat(p.with, p.without) {
		if !slices.ContainsFunc(allParts(), func(known part) bool { return known.name == name }) {
			return fmt.Errorf("no part is named %q: see the tables in integration/simulation", name)
		}
	}
	return nil
}

// random returns the generator for one purpose. Generators are independent of each other, so a part that is added or
// left out does not change what the others draw.
func (p plan) random(purpose ...any) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendln(nil, p.seed, purpose))))
}

// draw returns the parts of a run, in the order of their tables.
func (p plan) draw(all []part) (drawn []part) {
	has, with, without := map[string]bool{}, slices.Clone(p.with), slices.Clone(p.without)
	for _, next := range slices.Backward(all) {
		if slices.Contains(with, next.name) {
			with = append(with, next.needs...)
		}
	}
	for _, next := range all {
		lucky := !p.minimal && p.picks(next, has["losses"]) &&
			!slices.ContainsFunc(next.excludes, func(name string) bool { return slices.Contains(with, name) })
		wanted := lucky || next.chance == 1 || slices.Contains(with, next.name)
		possible := !slices.ContainsFunc(next.needs, func(name string) bool { return !has[name] }) &&
			(p.overlay || !next.overlay)
		if wanted && possible && !slices.Contains(without, next.name) {
			has[next.name], without = true, append(without, next.excludes...)
			drawn = append(drawn, next)
		}
	}
	return drawn
}

// picks decides whether a seed draws a part, if nothing requires or excludes it. The kinds of seeds take turns, so that
// even a short batch has both.
func (p plan) picks(next part, withLosses bool) bool {
	chance := next.chance
	switch {
	case next.name == "losses":
		return (p.seed+1)%uint64(math.Round(1/chance)) == 0
	case withLosses:
		chance = cmp.Or(next.lossChance, chance)
	}
	return p.random("draw", next.name).Float64() < chance
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most)))
}

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + upTo(random, most-least)
}

func TestEachPartIsRegisteredOnceAndCanBeDrawn(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range allParts() {
		if seen[p.name] || p.chance <= 0 || (p.begin == nil) == (p.strike == nil) {
			t.Errorf("%s needs a name of its own, a chance, and either begin or strike", p.name)
		}
		for _, name := range p.needs {
			if !seen[name] {
				t.Errorf("%s needs %s, which is not registered before it", p.name, name)
			}
		}
		for _, name := range p.excludes {
			if seen[name] || (plan{with: []string{name}}).validate() != nil {
				t.Errorf("%s excludes %s, which is not registered after it", p.name, name)
			}
		}
		seen[p.name] = true
	}
}

func TestLeavingAPartOutDoesNotChangeOtherDraws(t *testing.T) {
	all := []part{{name: "a", chance: 0.5}, {name: "b", chance: 0.5}, {name: "c", chance: 1, needs: []string{"a"}}}
	named := func(p plan) (names string) {
		for _, drawn := range p.draw(all) {
			names += drawn.name
		}
		return names
	}
	reduced := map[string]string{"": "", "b": "b", "ac": "", "abc": "b"}
	seen := map[string]bool{}
	for seed := range uint64(40) {
		whole := named(plan{seed: seed})
		seen[whole] = true
		if want, possible := reduced[whole]; !possible || named(plan{seed: seed, without: []string{"a"}}) != want {
			t.Errorf("seed %d draws %q, and %q without a", seed, whole, named(plan{seed: seed, without: []string{"a"}}))
		}
	}
	if len(seen) != len(reduced) {
		t.Errorf("the seeds draw only %v", seen)
	}
}

func TestARequestedPartIsDrawnWithThePartsThatItNeeds(t *testing.T) {
	all := []part{{name: "a"}, {name: "b", needs: []string{"a"}}, {name: "other"}, {name: "c", needs: []string{"b"}}}
	if drawn := (plan{with: []string{"c"}}).draw(all); len(drawn) != 3 || drawn[2].name != "c" {
		t.Errorf("the plan draws %v, want a, b and c", drawn)
	}
}

func TestAPartExcludesOthersUnlessTheyAreRequested(t *testing.T) {
	all := []part{{name: "a", chance: 0.999, excludes: []string{"b"}}, {name: "b", chance: 0.999}}
	for want, p := range map[string]plan{"a": {}, "b": {with: []string{"b"}}} {
		if drawn := p.draw(all); len(drawn) != 1 || drawn[0].name != want {
			t.Errorf("%+v draws %v, want only %s", p, drawn, want)
		}
	}
}
