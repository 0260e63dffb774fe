package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/integration/simulation"
)

// batch runs seeds and reports on them.
type batch struct {
	options
	out     io.Writer
	execute func(job) (outcome, error)
}

// each runs the seeds of the batch side by side. It calls note for one outcome at a time, and starts no more seeds
// after note has returned false.
func (b batch) each(do func(seed uint64) (outcome, error), note func(outcome) bool) error {
	var (
		workers sync.WaitGroup
		mu      sync.Mutex // guards the variables below, and note
		started uint64
		stopped bool
		failure error
	)
	begun := time.Now()
	for range b.jobs {
		workers.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for !stopped && (b.seeds == 0 || started < b.seeds) && (b.budget == 0 || time.Since(begun) < b.budget) {
				seed := b.first + started
				started++
				mu.Unlock()
				found, err := do(seed)
				mu.Lock()
				failure = cmp.Or(failure, err)
				stopped = err != nil || !note(found) || stopped
			}
		})
	}
	workers.Wait()
	return failure
}

func (b batch) job(seed uint64) job {
	j := job{seed: seed, with: b.with, without: b.without, breakage: b.breakage, trace: b.trace, log: b.log}
	needed := breakages()[b.breakage]
	j.with = addParts(j.with, needed.part+","+needed.with, b.without)
	if j.minimal = needed.without == allOthers; !j.minimal {
		j.without = addParts(j.without, needed.without, b.with)
	}
	return j
}

// summary is what a batch has found.
type summary struct {
	seeds, replayed int
	cpu, fakeTime   time.Duration
	seedsOf         map[simulation.Kind]int
	cpuOf           map[simulation.Kind]time.Duration
	slowest         outcome
	failed          []outcome
	reached         map[string]int
	reachedSeeds    map[string]int
	excused         map[string]int // by exemption: how often it has applied
	excusedSeeds    map[string]int // by exemption: in how many seeds
	coverage        coverage
}

func (b batch) run() error {
	sum := summary{
		seedsOf: map[simulation.Kind]int{}, cpuOf: map[simulation.Kind]time.Duration{},
		reached: map[string]int{}, reachedSeeds: map[string]int{},
		excused: map[string]int{}, excusedSeeds: map[string]int{}, coverage: coverage{},
	}
	err := b.each(b.runSeed, func(found outcome) bool {
		sum.add(found)
		if b.replays(found.Seed) {
			sum.replayed++
		}
		if found.Failure != nil {
			b.reportFailure(b.job(found.Seed), found)
		}
		return len(sum.failed) < b.failures
	})
	if err != nil {
		return err
	}
	if sum.seeds == 0 {
		return errors.New("no seed has run: raise FOR")
	}
	b.reportExemptions(sum)
	count := time.Duration(sum.seeds)
	fmt.Fprintf(b.out, "%d of %d seeds pass, and %d were replayed. A seed takes %.1f s of CPU for %v of fake time on "+
		"average; seed %d took %.1f s.\n", sum.seeds-len(sum.failed), sum.seeds, sum.replayed, (sum.cpu / count).Seconds(),
		(sum.fakeTime / count).Round(time.Second), sum.slowest.Seed, sum.slowest.cpu.Seconds())
	for _, kind := range []simulation.Kind{simulation.Strict, simulation.Loss} {
		if seeds := sum.seedsOf[kind]; seeds > 0 {
			fmt.Fprintf(b.out, "%6d %-6s %.1f s of CPU on average\n", seeds, kind, sum.cpuOf[kind].Seconds()/float64(seeds))
		}
	}
	problems := []error{b.reportReach(sum.reached, sum.reachedSeeds)}
	if b.cover {
		problems = append(problems, sum.coverage.report(b.out), sum.coverage.write(filepath.Join(b.directory, "coverage")))
	}
	if len(sum.failed) > 0 {
		problems = append(problems, b.reduceFirst(sum.failed), failedSeeds(sum.failed))
	}
	return errors.Join(problems...)
}

func (s *summary) add(found outcome) {
	s.seeds++
	s.cpu += found.cpu
	s.seedsOf[found.Kind]++
	s.cpuOf[found.Kind] += found.cpu
	s.fakeTime += found.FakeTime
	if found.cpu >= s.slowest.cpu {
		s.slowest = found
	}
	if found.Failure != nil {
		s.failed = append(s.failed, found)
	}
	for path, times := range found.Reached {
		s.reached[path] += times
		s.reachedSeeds[path] += min(times, 1)
	}
	for exemption, times := range found.Excused {
		s.excused[exemption] += times
		s.excusedSeeds[exemption]++
	}
	s.coverage.add(found.profile)
}

func failedSeeds(failed []outcome) error {
	var seeds []string
	for _, found := range failed {
		seeds = append(seeds, fmt.Sprintf("%d (%s)", found.Seed, found.Failure.Check))
	}
	return fmt.Errorf("failing seeds: %s", strings.Join(seeds, ", "))
}

// reportFailure prints a failure, and keeps the output of its process.
func (b batch) reportFailure(j job, found outcome) {
	file := filepath.Join(b.directory, fmt.Sprint(j.seed, ".txt"))
	if err := os.WriteFile(file, found.output, 0o644); err != nil {
		file = err.Error()
	}
	command := b.command(j)
	if found.Failure.Check == diverged {
		command += " REPLAY=1"
	}
	fmt.Fprintf(b.out, "seed %d fails in %s: %s\n  kind:   %s\n  output: %s\n  replay: %s\n",
		j.seed, found.Failure.Check, found.Failure.Message, found.Kind, file, command)
}

// command is what runs a job again.
func (b batch) command(j job) string {
	command := fmt.Sprintf("make simulate FIRST=%d SEEDS=1", j.seed)
	for _, variable := range []string{"WITH=" + j.with, "WITHOUT=" + j.without, "BREAK=" + j.breakage} {
		if !strings.HasSuffix(variable, "=") {
			command += " " + variable
		}
	}
	if j.minimal {
		command += " ARGS=-minimal"
	}
	if !b.overlay {
		command += " OVERLAY=false"
	}
	return command + " TRACE=" + filepath.Join(b.directory, fmt.Sprint(j.seed, ".trace"))
}

// reportReach prints how many rare paths were reached. With -reach it lists them, and one that was missed is an error.
func (b batch) reportReach(reached, seeds map[string]int) error {
	var missed []string
	for _, path := range slices.Sorted(maps.Keys(reached)) {
		if reached[path] == 0 {
			missed = append(missed, path)
		}
		if b.reach {
			fmt.Fprintf(b.out, "%6d %9d  %s\n", seeds[path], reached[path], path)
		}
	}
	fmt.Fprintf(b.out, "%d of %d rare paths were reached.\n", len(reached)-len(missed), len(reached))
	if b.reach && len(missed) > 0 {
		return fmt.Errorf("rare paths that were never reached: %s", strings.Join(missed, "; "))
	}
	return nil
}
