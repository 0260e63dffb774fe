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
)

// options are the flags of the command, and the test binary with the arguments that go test has for it.
type options struct {
	suite    string
	tests    *regexp.Regexp
	fakeTime bool
	schedule uint64
	cpuLog   string
	root     string
	binary   []string
}

func parse(arguments []string) (o options, err error) {
	flags := flag.NewFlagSet("suite", flag.ContinueOnError)
	flags.StringVar(&o.suite, "suite", "", "gate, compat, release or race; by default all tests")
	pattern := flags.String("tests", "", "a pattern that the names of the tests must match")
	flags.BoolVar(&o.fakeTime, "fake-time", false, "the tests run in fake time, and the binary has the runtime overlay")
	flags.Uint64Var(&o.schedule, "schedule", 0, "the order of goroutines in fake time; 0 is the one that Go prefers")
	flags.StringVar(&o.cpuLog, "cpu-log", "", "a file to which the CPU time of each test in fake time is appended")
	flags.StringVar(&o.root, "root", "", "the module's directory, from which a failure's command names its package")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.binary = flags.Args()
	switch {
	case len(o.binary) == 0:
		return o, errors.New("no test binary: pass this command to go test -exec")
	case !slices.Contains([]string{"", gate, compat, release, race}, o.suite):
		return o, fmt.Errorf("SUITE must be gate, compat, release or race, not %q", o.suite)
	}
	o.tests, err = regexp.Compile(*pattern)
	return o, err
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

// choose returns the names of the tests that the options ask for.
func (o options) choose(tests []test) (names []string) {
	byDefault := compat
	if o.fakeTime {
		byDefault = gate
	}
	for _, t := range tests {
		inSuite := o.suite == "" || o.suite == cmp.Or(t.suite, byDefault) || o.suite == race && t.race
		if inSuite && o.tests.MatchString(t.name) {
			names = append(names, t.name)
		}
	}
	return names
}
