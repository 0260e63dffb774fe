package testbed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// recordCPU appends the CPU time of the rest of a test to the file that FIRN_CPU_LOG names, if any. Scenarios are not
// parallel, so the time of the process is theirs.
func recordCPU(t *testing.T) {
	name := os.Getenv("FIRN_CPU_LOG")
	if name == "" {
		return
	}
	before := processCPU(t)
	t.Cleanup(func() {
		file := Try(os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)).OrFail(t)
		used := processCPU(t) - before
		_, err := fmt.Fprintf(file, "%6.1f s  %s %s\n", used.Seconds(), filepath.Base(os.Args[0]), t.Name())
		if err := errors.Join(err, file.Close()); err != nil {
			t.Error(err)
		}
	})
}

func processCPU(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
