package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

const (
	modulePath = "github.com/firnlog/firn/"
	// coverageFloor is the percentage of statements that a batch of 200 seeds must reach in each covered package.
	coverageFloor = 75
)

func coveredPackages() []string {
	return []string{
		"tiering/gc", "tiering/manifest", "tiering/merge", "tiering/upload", "tiering/checkpoint",
		"metastore", "broker/replica", "retention",
	}
}

// block is a range of statements in a coverage profile.
type block struct {
	position   string // FILE:START,END
	statements int
}

// coverage says of each block whether a seed has run it.
type coverage map[block]bool

func (c coverage) add(profile []byte) {
	for line := range strings.Lines(string(profile)) {
		var b block
		var count int
		if _, err := fmt.Sscan(line, &b.position, &b.statements, &count); err == nil { // all lines but the header
			c[b] = c[b] || count > 0
		}
	}
}

// report prints the coverage of each package, and returns an error for those below the floor.
func (c coverage) report(out io.Writer) error {
	all, run := map[string]int{}, map[string]int{}
	for b, covered := range c {
		name := strings.TrimPrefix(path.Dir(b.position), modulePath)
		all[name] += b.statements
		if covered {
			run[name] += b.statements
		}
	}
	var low []error
	for _, name := range coveredPackages() {
		percent := 100 * float64(run[name]) / float64(max(all[name], 1))
		fmt.Fprintf(out, "%7.1f %%  %s\n", percent, name)
		if percent < coverageFloor {
			low = append(low, fmt.Errorf("the coverage of %s is below %d %%", name, coverageFloor))
		}
	}
	return errors.Join(low...)
}

// write writes a profile for `go tool cover`.
func (c coverage) write(file string) error {
	lines := []string{"mode: set\n"}
	byPosition := func(a, b block) int { return strings.Compare(a.position, b.position) }
	for _, b := range slices.SortedFunc(maps.Keys(c), byPosition) {
		count := 0
		if c[b] {
			count = 1
		}
		lines = append(lines, fmt.Sprintln(b.position, b.statements, count))
	}
	return os.WriteFile(file, []byte(strings.Join(lines, "")), 0o644)
}
