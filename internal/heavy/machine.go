package heavy

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/system/cgroup"
)

// Machine describes the resources that live requests and background work share.
type Machine struct {
	// Processors is how many goroutines run at a time.
	Processors int
	// Disks lists one directory per disk. A file outside all of them is attributed to the first disk.
	Disks []string
	// DiskSteps limits the concurrent background I/O operations per disk under live traffic. A value below 1 means 1.
	DiskSteps int
	// GiveWay yields to all other runnable work, and returns how long that took.
	GiveWay func() time.Duration
	// Busy returns the CPU time that the process has used, divided by the number of CPUs that it may use.
	Busy func() time.Duration
}

// ThisMachine returns the Machine for a node that uses TCP. release closes its file descriptors.
func ThisMachine() (m Machine, release func() error) {
	processors := runtime.GOMAXPROCS(0)
	capacity := float64(min(processors, runtime.NumCPU()))
	if limit, found := cgroup.ProcessorLimit(os.DirFS("/")); found {
		capacity = min(capacity, limit)
	}
	turnstiles := newTurnstiles(processors)
	return Machine{Processors: processors, GiveWay: turnstiles.pass, Busy: func() time.Duration {
		var used syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // Getrusage fails only for invalid arguments
		return time.Duration(float64(used.Utime.Nano()+used.Stime.Nano()) / capacity)
	}}, turnstiles.close
}

// InMemory returns the Machine for a node on an in-memory network. Pending requests are runnable goroutines there, so
// runtime.Gosched is enough to yield to them. CPU time is not measured, because the clock may be simulated.
func InMemory() Machine {
	return Machine{
		Processors: runtime.GOMAXPROCS(0),
		GiveWay:    func() time.Duration { runtime.Gosched(); return 0 },
		Busy:       func() time.Duration { return 0 },
	}
}
