package lowpriority

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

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

// startOneWaker restricts the calling thread to one CPU, and returns the id of the waker that it starts for that CPU.
func startOneWaker(t *testing.T) int {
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
	threads := slices.Collect(maps.Keys(startWakers()))
	if len(threads) != 1 {
		t.Fatalf("%d wakers for one CPU", len(threads))
	}
	return threads[0]
}

func TestWakersRunWithoutAGoProcessorAndDoNotBlockCollections(t *testing.T) {
	if ranInChild(t) {
		return
	}
	runtime.GOMAXPROCS(1)
	thread := startOneWaker(t)
	// The loop keeps the process busy. At the idle interval, it would run into the test's timeout.
	for sleepsOf(t, thread) < 10*wakesPerCheck {
		runtime.GC()
	}
}

func TestWakersRestWhenTheProcessBecomesIdle(t *testing.T) {
	if ranInChild(t) {
		return
	}
	thread := startOneWaker(t)
	for sleepsOf(t, thread) < 3*wakesPerCheck {
		runtime.GC() // keeps the process busy
	}
	// A resting waker sleeps once per idle interval. One that never rests runs into the test's timeout.
	poll := time.NewTicker(3 * idleInterval)
	defer poll.Stop()
	for resting := false; !resting; {
		before, start := sleepsOf(t, thread), time.Now()
		<-poll.C
		sleeps := sleepsOf(t, thread) - before
		resting = sleeps > 0 && sleeps <= int(time.Since(start)/idleInterval)+1
	}
}
