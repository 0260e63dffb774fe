package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// options are the flags of the command, and its other arguments.
type options struct {
	suite    string
	tests    []*regexp.Regexp // a name must match one of them
	check    bool
	fakeTime bool
	schedule uint64
	cpuLog   string
	root     string
	binary   []string // the test binary and its arguments, or with -check the directories of packages
}

func parse(arguments []string) (o options, err error) {
	flags := flag.NewFlagSet("suite", flag.ContinueOnError)
	flags.StringVar(&o.suite, "suite", "", "gate, compat, release or race; by default all tests")
	patterns := flags.String("tests", "", "patterns for the names of the tests, separated by spaces")
	flags.BoolVar(&o.check, "check", false, "only check that each pattern chooses a test in the given directories")
	flags.BoolVar(&o.fakeTime, "fake-time", false, "the tests run in fake time, and the binary has the runtime overlay")
	flags.Uint64Var(&o.schedule, "schedule", 0, "the order of goroutines in fake time; 0 is the one that Go prefers")
	flags.StringVar(&o.cpuLog, "cpu-log", "", "a file to which the CPU time of each test in fake time is appended")
	flags.StringVar(&o.root, "root", "", "the module's directory, from which a failure's command names its package")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.binary = flags.Args()
	switch {
	case len(o.binary) == 0 && !o.check:
		return o, errors.New("no test binary: pass this command to go test -exec")
	case !slices.Contains([]string{"", gate, compat, release, race}, o.suite):
		return o, fmt.Errorf("SUITE must be gate, compat, release or race, not %q", o.suite)
	case strings.Contains(*patterns, "/"):
		return o, fmt.Errorf("TESTS must name whole tests, not subtests as in %q", *patterns)
	}
	for pattern := range strings.FieldsSeq(cmp.Or(strings.TrimSpace(*patterns), ".")) {
		compiled, err := regexp.Compile(pattern)
		if err != nil {
			return o, fmt.Errorf("read TESTS: %w", err)
		}
		o.tests = append(o.tests, compiled)
	}
	return o, nil
}

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(arguments []string, out io.Writer) error {
	o, err := parse(arguments)
	if err != nil {
		return err
	}
	if o.check {
		return o.requireTests(o.binary)
	}
	tests, err := slowTests(".")
	if err != nil {
		return err
	}
	names := o.choose(tests)
	switch {
	case len(names) == 0:
		fmt.Fprintln(out, "testing: warning: no tests to run") // go test then adds that to the package's line
		return nil
	case o.fakeTime:
		return o.runEach(names, out)
	}
	return o.runTogether(names, out)
}

// requireTests fails unless each pattern chooses a test in one of the directories.
func (o options) requireTests(directories []string) error {
	var names []string
	for _, directory := range directories {
		tests, err := slowTests(directory)
		if err != nil {
			return err
		}
		names = append(names, o.choose(tests)...)
	}
	for _, pattern := range o.tests {
		if !slices.ContainsFunc(names, pattern.MatchString) {
			return fmt.Errorf("no slow test of these packages matches SUITE=%s TESTS='%v'", o.suite, pattern)
		}
	}
	return nil
}

// choose returns the names of the tests that the options ask for.
func (o options) choose(tests []test) (names []string) {
	byDefault := compat
	if o.fakeTime {
		byDefault = gate
	}
	for _, t := range tests {
		inSuite := o.suite == "" || o.suite == cmp.Or(t.suite, byDefault) || o.suite == race && t.race
		if inSuite && slices.ContainsFunc(o.tests, func(p *regexp.Regexp) bool { return p.MatchString(t.name) }) {
			names = append(names, t.name)
		}
	}
	return names
}
