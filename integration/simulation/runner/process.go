package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/firnlog/firn/integration/overlay"
	"github.com/firnlog/firn/integration/simulation"
)

// The checks of failures that the process could not report itself.
const (
	crashed    = "crash"
	deadlocked = "deadlock"
	timedOut   = "timeout"
	diverged   = "replay"
)

// job is one run of a seed.
type job struct {
	seed                    uint64
	with, without, breakage string
	trace, log              string // files, or empty
	minimal                 bool   // it draws no optional part besides those in with
}

// outcome is what a job has found.
type outcome struct {
	simulation.Result
	cpu     time.Duration
	output  []byte
	profile []byte // of coverage
}

// execute runs a job in a process. An error means that the seed could not be run, and not that it has failed.
func (o options) execute(j job) (outcome, error) {
	scratch, err := os.MkdirTemp(o.directory, "run")
	if err != nil {
		return outcome{}, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	result, profile := filepath.Join(scratch, "result"), filepath.Join(scratch, "profile")
	arguments := []string{
		"-test.run=^TestSeed$", fmt.Sprint("-test.timeout=", o.timeout), fmt.Sprint("-seed=", j.seed), "-with=" + j.with,
		"-without=" + j.without, "-trace=" + j.trace, "-log=" + j.log, "-result=" + result,
		fmt.Sprint("-overlay=", o.overlay), fmt.Sprint("-minimal=", j.minimal),
		"-test.paniconexit0", // otherwise a run that os.Exit(0) cuts short would pass
	}
	if o.cover {
		arguments = append(arguments, "-test.coverprofile="+profile)
	}
	// The test's own timeout comes first, and prints the goroutines.
	ctx, cancel := context.WithTimeout(context.Background(), o.timeout+time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, o.binary, append(arguments, o.arguments...)...)
	command.Env = []string{"GOMAXPROCS=1", "GOGC=400", "FIRN_STALL=1"}
	if o.overlay {
		command.Env = append(command.Env, overlay.ScheduleOf(j.seed).Environment()...)
	}
	command.Env = append(append(command.Env, os.Environ()...), "TZ=UTC", "FIRN_BREAK="+j.breakage) // the last value counts
	output, exit := command.CombinedOutput()
	if command.ProcessState == nil {
		return outcome{}, exit
	}
	found := outcome{output: output, cpu: command.ProcessState.UserTime() + command.ProcessState.SystemTime()}
	document, err := os.ReadFile(result)
	if err == nil {
		err = json.Unmarshal(document, &found.Result)
	}
	if err != nil {
		return found, fmt.Errorf("seed %d did not start: %w\n%s", j.seed, errors.Join(exit, err), output)
	}
	switch {
	case found.Failure != nil:
	case exit != nil:
		found.Failure = classify(output, exit, ctx.Err() != nil)
	case o.cover:
		found.profile, err = os.ReadFile(profile)
	}
	return found, err
}

// classify names the failure of a process that has ended without reporting one.
func classify(output []byte, exit error, killed bool) *simulation.Failure {
	reason := regexp.MustCompile(`(?m)^(panic|fatal error): .*`).Find(output)
	message := strings.TrimSuffix(string(reason), " [recovered, repanicked]")
	switch {
	case killed:
		return &simulation.Failure{Check: timedOut, Message: "the process did not end, and was killed"}
	case bytes.Contains(reason, []byte("test timed out")):
		return &simulation.Failure{Check: timedOut, Message: message}
	case bytes.Contains(reason, []byte("deadlock")):
		return &simulation.Failure{Check: deadlocked, Message: message}
	case reason == nil:
		message = exit.Error()
	}
	return &simulation.Failure{Check: crashed, Message: message}
}
