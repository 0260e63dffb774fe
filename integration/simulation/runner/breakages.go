package main

import (
	"errors"
	"fmt"
)

// findBreakages breaks each rule in turn, and runs the batch until a seed notices.
func (b batch) findBreakages(rules []string) error {
	var missed []error
	for _, rule := range rules {
		b.breakage = rule
		seeds, noticed := 0, false
		err := b.each(b.runBroken, func(found outcome) bool {
			seeds++
			if found.Failure != nil && !noticed {
				noticed = true
				fmt.Fprintf(b.out, "%s is found after %d seeds: ", rule, seeds)
				b.reportFailure(b.job(found.Seed), found)
			}
			return !noticed
		})
		if err != nil {
			return err
		}
		if !noticed {
			missed = append(missed, fmt.Errorf("none of %d seeds finds %s", seeds, rule))
		}
	}
	return errors.Join(missed...)
}

// runBroken runs a seed with the breakage. A timeout does not count, nor does a failure without the breakage.
func (b batch) runBroken(seed uint64) (outcome, error) {
	j := b.job(seed)
	found, err := b.execute(j)
	if err != nil || found.Failure == nil {
		return found, err
	}
	if found.Failure.Check == timedOut {
		found.Failure = nil
		return found, nil
	}
	j.breakage = ""
	intact, err := b.execute(j)
	if intact.Failure != nil {
		found.Failure = nil
	}
	return found, err
}
