package node

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/firnlog/firn/internal/cgroup"
)

// leastMemory is what a container needs, with a few topics and the usual clients. docs/guides/install.md names it.
const leastMemory = 128 << 20

// processMemory is what there is for a node.
type processMemory struct {
	// container is what the container, or whatever else bounds the process, may use in all; 0 is no bound.
	container int64
	// collector is the limit by which Go's collector works: GOMEMLIMIT where it is set, else what the container leaves.
	collector int64
}

// findMemory asks the system and the environment.
func findMemory() processMemory {
	found := processMemory{collector: debug.SetMemoryLimit(-1)} // which tells what GOMEMLIMIT says
	if limit, limited := cgroup.MemoryLimit(os.DirFS("/")); limited {
		found.container = limit
		if os.Getenv("GOMEMLIMIT") == "" {
			found.collector = leftForGo(limit)
		}
	}
	return found
}

// bytes is what the node's budgets go by; 0 is no limit.
func (m processMemory) bytes() int64 {
	bytes := m.collector
	if m.container > 0 {
		bytes = min(bytes, leftForGo(m.container))
	}
	if bytes == math.MaxInt64 {
		return 0
	}
	return bytes
}

// leftForGo leaves a tenth of a container, and 32 MiB at least, for what the collector does not count: the program
// itself, and what the kernel holds of sockets and files. It never leaves less than half to Go.
func leftForGo(container int64) int64 {
	return max(container-max(container/10, 32<<20), container/2)
}
