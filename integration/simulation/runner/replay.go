package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/firnlog/firn/integration/simulation"
)

// replays reports whether a seed runs twice. It counts from the start of the batch, so a single seed runs once.
func (b batch) replays(seed uint64) bool { return b.replay != 0 && (seed-b.first+1)%b.replay == 0 }

// runSeed runs a seed of the batch, twice if it is to be replayed. The files of runs that differ are kept.
func (b batch) runSeed(seed uint64) (outcome, error) {
	first := b.job(seed)
	if !b.replays(seed) {
		return b.execute(first)
	}
	second := first
	first.trace = cmp.Or(first.trace, filepath.Join(b.directory, fmt.Sprint(seed, ".first.trace")))
	second.trace, second.log = filepath.Join(b.directory, fmt.Sprint(seed, ".second.trace")), ""
	found, err := b.execute(first)
	if err != nil || found.Failure != nil && found.Failure.Check == timedOut {
		return found, err
	}
	again, err := b.execute(second)
	if err != nil {
		return found, err
	}
	difference, err := compare(first.trace, second.trace)
	if err != nil {
		return found, err
	}
	if difference == "" && found.Hash != again.Hash { // which also covers the bytes after the last line
		difference = fmt.Sprintf("; the traces are equal, but the runs end with hashes %s and %s", found.Hash, again.Hash)
	}
	if difference == "" && describe(found.Failure) == describe(again.Failure) {
		if b.trace == "" {
			err = os.Remove(first.trace)
		}
		return found, errors.Join(err, os.Remove(second.trace))
	}
	found.Failure = &simulation.Failure{Check: diverged, Message: fmt.Sprintf("the first run %s, and the second %s%s",
		describe(found.Failure), describe(again.Failure), difference)}
	return found, os.WriteFile(filepath.Join(b.directory, fmt.Sprint(seed, ".second.txt")), again.output, 0o644)
}

func describe(failure *simulation.Failure) string {
	if failure == nil {
		return "passes"
	}
	return "fails in " + failure.Check
}

// compare describes the first line in which two files differ, if there is one.
func compare(first, second string) (string, error) {
	var lines [2][]string
	for i, name := range []string{first, second} {
		content, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		lines[i] = append(strings.SplitAfter(string(content), "\n"), "(end of file)")
	}
	for i := range min(len(lines[0]), len(lines[1])) {
		if lines[0][i] != lines[1][i] {
			return fmt.Sprintf("; the traces differ in line %d\n  %s: %s\n  %s: %s", i+1,
				first, strings.TrimSpace(lines[0][i]), second, strings.TrimSpace(lines[1][i])), nil
		}
	}
	return "", nil
}
