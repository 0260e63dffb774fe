// Package lowpriority runs long computations at low CPU priority, so that they do not delay requests. It is meant for
// work that cannot be divided into the short steps of package heavy: the log cleaner's codecs, and commands that read
// in bulk.
//
// A goroutine that computes, or blocks in a system call such as fdatasync, holds one of the Go scheduler's processors
// (GOMAXPROCS) for up to 10 ms. With few processors, requests wait that long even though the operating system could run
// them. Run therefore adds one processor for each computation, and keeps at least three for other goroutines. The
// operating system then decides which thread runs, and prefers a waking thread to a low-priority one.
package lowpriority

import (
	"runtime"
	"sync"
)

// Run runs work on a dedicated thread, which has low priority on Linux, and waits for it. Goroutines that work starts
// run at normal priority.
func Run(work func()) {
	if !raceDetector {
		extra.add()
		defer extra.remove()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the priority cannot be restored, so the thread must exit
		lowerPriority()
		work()
	}()
	<-done
}

// fewest is the minimum number of Go processors left for other goroutines while computations run. Each flush or file
// deletion occupies a processor too, and some must remain for requests.
const fewest = 3

// extra counts the running computations. Each adds one to GOMAXPROCS.
var extra extraProcessors

type extraProcessors struct {
	mu        sync.Mutex // guards the fields below, and GOMAXPROCS
	running   int
	ordinary  int // GOMAXPROCS without the extra processors
	automatic bool
}

func (e *extraProcessors) add() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.running == 0 {
		e.ordinary = runtime.GOMAXPROCS(0)
		runtime.SetDefaultGOMAXPROCS()
		e.automatic = runtime.GOMAXPROCS(0) == e.ordinary // if equal, assume that GOMAXPROCS was not set explicitly
	}
	e.running++
	e.set()
}

func (e *extraProcessors) set() { runtime.GOMAXPROCS(max(e.ordinary, fewest) + e.running) }

func (e *extraProcessors) remove() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.running--
	switch {
	case e.running > 0:
		e.set()
	case e.automatic:
		runtime.SetDefaultGOMAXPROCS() // GOMAXPROCS follows the container's CPU limit again
	default:
		runtime.GOMAXPROCS(e.ordinary)
	}
}
