package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/simulation"
)

// reductionRuns bounds a reduction to a few minutes.
const reductionRuns = 40

// reduceFirst reduces the first failing seeds, and prints what they need.
func (b batch) reduceFirst(failed []outcome) error {
	failed = slices.DeleteFunc(slices.Clone(failed), func(found outcome) bool {
		return found.Failure.Check == timedOut || found.Failure.Check == diverged // too slow, or not repeatable
	})
	for _, found := range failed[:max(0, min(b.reduce, len(failed)))] {
		fmt.Fprintf(b.out, "Reducing seed %d in at most %d runs; REDUCE=0 skips this.\n", found.Seed, reductionRuns)
		j, reduced, err := b.reduced(found)
		if err != nil {
			return err
		}
		fmt.Fprintf(b.out, "seed %d fails in %s with %d of its %d parts: %s\n  %s\n  replay: %s\n", j.seed,
			reduced.Failure.Check, len(reduced.Parts), len(found.Parts), strings.Join(reduced.Parts, ", "),
			reduced.Failure.Message, b.command(j))
	}
	return nil
}

// reduced leaves out ever smaller groups of parts as long as the same check fails. It begins with the last parts, the
// faults, since leaving out an earlier part also removes those that need it.
func (b batch) reduced(found outcome) (job, outcome, error) {
	best := b.job(found.Seed)
	best.trace, best.log = "", ""
	runs := 0
	for size := len(found.Parts); size > 1; {
		size = (size + 1) / 2
		candidates := slices.Clone(found.Parts)
		slices.Reverse(candidates)
		for group := range slices.Chunk(candidates, size) {
			group = slices.DeleteFunc(group, func(name string) bool { return !slices.Contains(found.Parts, name) })
			if len(group) == 0 || runs == reductionRuns {
				continue
			}
			runs++
			next := best
			next.without = strings.TrimPrefix(best.without+","+strings.Join(group, ","), ",")
			tried, err := b.execute(next)
			if err != nil {
				return best, found, err
			}
			if same(tried.Failure, found.Failure) {
				best, found = next, tried
			}
		}
	}
	return best, found, nil
}

// same reports whether a run has failed like the original one. All crashes have one check, so their messages must also
// agree, apart from numbers.
func same(tried, original *simulation.Failure) bool {
	if tried == nil || tried.Check != original.Check {
		return false
	}
	numbers := regexp.MustCompile(`0x[0-9a-f]+|[0-9]+`)
	return tried.Check != crashed ||
		numbers.ReplaceAllString(tried.Message, "") == numbers.ReplaceAllString(original.Message, "")
}
