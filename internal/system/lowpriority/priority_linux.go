package lowpriority

import (
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// niceness is the nice value of a low-priority thread. It lets requests run first without starving the thread, which
	// may hold a lock. With SCHED_IDLE, requests can wait for half a second.
	niceness = 10
	// slice is how long the thread runs before a waking thread of higher priority preempts it. Since Linux 6.12, a
	// running thread first finishes its slice, which is 3 ms by default. Older kernels ignore the value.
	slice = 100 * time.Microsecond
)

// lowerPriority lowers the priority of this thread. It has no effect if a sandbox forbids the call, or if the priority
// is already lower.
func lowerPriority() { lower(0) }

// Process permanently lowers the priority of the threads of this process. New threads inherit it.
func Process() { lowerProcess.Do(lowerThreads) }

var lowerProcess sync.Once

func lowerThreads() {
	// The wakers keep their priority, or they would wait for the threads that they must interrupt.
	seen := startWakers()
	for before := -1; before < len(seen); { // repeat, because new threads may have started
		before = len(seen)
		threads, _ := os.ReadDir("/proc/self/task") // on failure, the priority stays unchanged
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil && !seen[id] {
				lower(id)
				seen[id] = true
			}
		}
	}
}

func lower(thread int) {
	if inverted, err := unix.Getpriority(unix.PRIO_PROCESS, thread); err == nil && 20-inverted > niceness {
		return
	}
	schedule(thread, niceness)
}

// schedule gives a thread a nice value and the short slice.
func schedule(thread, nice int) {
	_ = unix.SchedSetAttr(thread, &unix.SchedAttr{
		Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: int32(nice), Runtime: uint64(slice),
	}, 0)
}
