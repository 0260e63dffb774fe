package lowpriority

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// sleepsOf returns how often a thread has gone to sleep.
func sleepsOf(t *testing.T, thread int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/status", thread))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
	count, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return count
}

func TestWakersRunWithoutAGoProcessorAndDoNotBlockCollections(t *testing.T) {
	if ranInChild(t) {
		return
	}
	runtime.GOMAXPROCS(1)
	var one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
	runtime.LockOSThread()
	for cpu := 0; one.Count() > 1; cpu++ { // a large machine would get no wakers
		one.Clear(cpu)
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
	threads := startWakers()
	if len(threads) != 1 {
		t.Fatalf("%d wakers for one CPU", len(threads))
	}
	for thread := range threads {
		// The loop keeps the process busy. At the idle interval, it would run into the test's timeout.
		for sleepsOf(t, thread) < 10*wakesPerCheck {
			runtime.GC()
		}
	}
}
