package sampler

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// CompilerTime returns the CPU time that the JIT compiler threads of some Java processes have used. A JVM that is
// pinned to one core keeps these threads until it exits.
func CompilerTime(pids ...int) (total time.Duration, err error) {
	for _, pid := range pids {
		used, err := compilerTime(os.DirFS(fmt.Sprintf("/proc/%d/task", pid)))
		if err != nil {
			return 0, fmt.Errorf("read the JIT compiler time of process %d: %w", pid, err)
		}
		total += used
	}
	return total, nil
}

func compilerTime(threads fs.FS) (total time.Duration, err error) {
	names, err := fs.Glob(threads, "*/stat")
	if err != nil {
		return 0, err
	}
	found := false
	for _, name := range names {
		stat, err := fs.ReadFile(threads, name)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the thread has exited
		}
		if err != nil {
			return 0, err
		}
		if !bytes.Contains(stat, []byte(" CompilerThre)")) { // Linux truncates "C2 CompilerThread0"
			continue
		}
		used, _, err := parseStat(stat)
		if err != nil {
			return 0, err
		}
		total, found = total+used, true
	}
	if !found {
		return 0, errors.New("found no compiler threads: use a HotSpot JVM, such as OpenJDK")
	}
	return total, nil
}
