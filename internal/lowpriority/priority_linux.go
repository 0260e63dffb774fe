package lowpriority

import (
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// niceness is low enough for requests to go first, and not so low that a thread that holds a lock hardly ever comes to
	// its turn: with SCHED_IDLE requests were seen to wait for half a second.
	niceness = 10
	// slice is for how long the thread is let run before one of higher priority that wakes up takes over: since Linux 6.12
	// a running thread has its slice first, 3 ms unless it asks for less. Older systems pass over it.
	slice = 100 * time.Microsecond
)

// lowerPriority lowers the priority of this thread. Where a sandbox forbids the call, or the process has a lower one
// already, the thread is like all others.
func lowerPriority() { lower(0) }

// Process lowers the priority of this process for good: of its threads, from which new ones have theirs.
func Process() {
	lowered := map[int]bool{}
	for before := -1; before < len(lowered); { // a thread may have begun another meanwhile
		before = len(lowered)
		threads, _ := os.ReadDir("/proc/self/task") // without it the process is like all others
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil {
				lower(id)
				lowered[id] = true
			}
		}
	}
}

func lower(thread int) {
	if inverted, err := unix.Getpriority(unix.PRIO_PROCESS, thread); err == nil && 20-inverted > niceness {
		return
	}
	_ = unix.SchedSetAttr(thread, &unix.SchedAttr{
		Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: niceness, Runtime: uint64(slice),
	}, 0)
}
