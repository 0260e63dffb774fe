package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/integration/overlay"
	"github.com/firnlog/firn/internal/human"
)

// scenarioTimeout ends a test in fake time that hangs. The slowest needs a minute of CPU, and may get little of it.
const scenarioTimeout = 20 * time.Minute

// command returns the test binary with further arguments, which override those of go test.
func (o options) command(arguments ...string) *exec.Cmd {
	return exec.Command(o.binary[0], slices.Concat(o.binary[1:], arguments)...)
}

// runTogether runs tests in one process, in which those that wait can be parallel.
func (o options) runTogether(names []string, out io.Writer) error {
	command := o.command("-test.run=^(" + strings.Join(names, "|") + ")$")
	command.Stdout, command.Stderr = out, out
	return command.Run()
}

// runEach runs each test in a process of its own. It continues after a failure.
func (o options) runEach(names []string, out io.Writer) error {
	directory, err := filepath.Abs(".")
	if err == nil {
		directory, err = filepath.Rel(o.root, directory)
	}
	if err != nil {
		return fmt.Errorf("find the package below -root: %w", err)
	}
	schedule := overlay.Schedule{}
	if o.schedule != 0 {
		schedule = overlay.ScheduleOf(o.schedule)
	}
	verbose := slices.Contains(o.binary, "-test.v=true")
	failed := 0
	for _, name := range names {
		command := o.command("-test.run=^"+name+"$", "-test.parallel=1", fmt.Sprint("-test.timeout=", scenarioTimeout))
		command.Env = slices.Concat(os.Environ(), schedule.Environment(), []string{"TZ=UTC"})
		output, exit := command.CombinedOutput()
		if command.ProcessState == nil {
			return exit
		}
		if exit != nil || verbose {
			fmt.Fprintf(out, "%s", output)
		}
		if exit != nil {
			failed++
			fmt.Fprintf(out, "%s failed (%v). To repeat it, run:\n\t%s\n", name, exit, o.replayCommand(directory, name))
		}
		if err := o.logCPU(command.ProcessState, directory, name); err != nil {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %s failed", failed, human.Count(len(names), "test"))
	}
	return nil
}

func (o options) replayCommand(directory, name string) string {
	command := fmt.Sprintf("make scenarios PACKAGES=./%s TESTS='^%s$' SCHEDULE=%d", directory, name, o.schedule)
	for _, variable := range []string{"FIRN_SEEDS", "FIRN_SEED"} {
		if value := os.Getenv(variable); value != "" {
			command = variable + "=" + value + " " + command
		}
	}
	return command
}

func (o options) logCPU(process *os.ProcessState, directory, name string) error {
	if o.cpuLog == "" {
		return nil
	}
	file, err := os.OpenFile(o.cpuLog, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "%6.2f s  %s %s\n", (process.UserTime() + process.SystemTime()).Seconds(), directory, name)
	return errors.Join(err, file.Close())
}
