package heavy

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/firnlog/firn/internal/cgroup"
)

// Machine is what live requests and heavy work share.
type Machine struct {
	// Processors is how many goroutines run at a time.
	Processors int
	// Disks has one directory for each disk. Files in none of them count as on the first.
	Disks []string
	// DiskSteps is how many steps each disk takes at a time beside live traffic; at least one.
	DiskSteps int
	// GiveWay lets everything else run that can, and tells how long that took.
	GiveWay func() time.Duration
	// Busy tells for how long the process would have had to use all processor time that it may have, to use what it has.
	Busy func() time.Duration
}

// ThisMachine is that of a node on TCP. release gives back its descriptors.
func ThisMachine() (m Machine, release func() error) {
	processors := runtime.GOMAXPROCS(0)
	capacity := float64(min(processors, runtime.NumCPU()))
	if limit, found := cgroup.ProcessorLimit(os.DirFS("/")); found {
		capacity = min(capacity, limit)
	}
	turnstiles := newTurnstiles(processors)
	return Machine{Processors: processors, GiveWay: turnstiles.pass, Busy: func() time.Duration {
		var used syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails for wrong arguments only
		return time.Duration(float64(used.Utime.Nano()+used.Stime.Nano()) / capacity)
	}}, turnstiles.close
}

// InMemory is the machine of a node on a network in memory. Its requests are goroutines that can run, and its clock
// need not be the one by which processors work.
func InMemory() Machine {
	return Machine{
		Processors: runtime.GOMAXPROCS(0),
		GiveWay:    func() time.Duration { runtime.Gosched(); return 0 },
		Busy:       func() time.Duration { return 0 },
	}
}
