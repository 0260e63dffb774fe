package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"
)

// options are the flags of the runner.
type options struct {
	first, seeds            uint64
	budget, timeout         time.Duration
	jobs, failures, reduce  int
	replay                  uint64
	with, without, breakage string
	trace, log              string
	breakages               string
	overlay, reach, cover   bool
	printBuildFlags         bool
	binary, directory       string
	goCommand               string
	arguments               []string // passed on to the test binary
}

func parse(arguments []string, usage io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("runner", flag.ContinueOnError)
	flags.SetOutput(usage)
	flags.Uint64Var(&o.first, "first", 0, "the first seed")
	flags.Uint64Var(&o.seeds, "seeds", 0, "the number of seeds; by default one, or as many as fit into -for")
	flags.DurationVar(&o.budget, "for", 0, "start no seed after this time")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "the real time after which a seed fails")
	flags.IntVar(&o.jobs, "jobs", runtime.GOMAXPROCS(0), "the number of processes that run at once")
	flags.IntVar(&o.failures, "failures", 10, "start no seed after this many have failed")
	flags.IntVar(&o.reduce, "reduce", 1, "how many failing seeds to reduce")
	flags.Uint64Var(&o.replay, "replay", 10, "run every nth seed of the batch twice, and compare the traces; 0: none")
	flags.StringVar(&o.with, "with", "", "parts to draw in any case, separated by commas")
	flags.StringVar(&o.without, "without", "", "parts to leave out, separated by commas")
	flags.StringVar(&o.breakage, "break", "", "a rule of internal/breakage to break")
	flags.StringVar(&o.trace, "trace", "", "a file for the trace of a single seed")
	flags.StringVar(&o.log, "log", "", "a file for the trace of a single seed with the logs of nodes and clients")
	flags.Func("breakages", "break each of these rules in turn, and expect its check to fail", func(rules string) error {
		if o.breakages = strings.TrimSpace(rules); o.breakages == "" {
			return errors.New("name at least one rule")
		}
		return nil
	})
	flags.BoolVar(&o.overlay, "overlay", true, "use the runtime overlay")
	flags.BoolVar(&o.reach, "reach", false, "list the rare paths, and fail if the batch does not reach one")
	flags.BoolVar(&o.cover, "cover", false, "report statement coverage, and fail if it is below the floor")
	flags.BoolVar(&o.printBuildFlags, "print-build-flags", false, "only print the flags of the build, for the scenarios")
	flags.StringVar(&o.binary, "binary", "", "a test binary that an earlier run has built, instead of a new one")
	flags.StringVar(&o.directory, "directory", ".cache/simulate", "for the binary and the output of failing seeds")
	flags.StringVar(&o.goCommand, "go", "go", "the go command")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.arguments = flags.Args()
	if o.seeds == 0 && o.budget == 0 {
		o.seeds = 1
	}
	switch {
	case o.jobs < 1 || o.failures < 1:
		return o, errors.New("JOBS and FAILURES must be at least 1")
	case o.budget < 0 || o.timeout <= 0:
		return o, errors.New("FOR and TIMEOUT must be positive")
	case o.trace+o.log != "" && o.seeds != 1:
		return o, errors.New("TRACE and LOG are for a single seed: add SEEDS=1")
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
	o, err := parse(arguments, out)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.directory, 0o755); err != nil {
		return err
	}
	if o.printBuildFlags {
		_, flags, err := buildFlags(o, os.Stderr)
		fmt.Fprintln(out, strings.Join(flags, " "))
		return err
	}
	if o.binary == "" {
		if o, err = build(o, out); err != nil {
			return err
		}
	}
	if !o.overlay {
		fmt.Fprintln(out, "Without the runtime overlay a seed may not replay, and parts that need it are left out.")
		o.replay, o.reduce = 0, 0
	}
	b := batch{options: o, out: out, execute: o.execute}
	if o.breakages != "" {
		return b.findBreakages(strings.Fields(o.breakages))
	}
	return b.run()
}
