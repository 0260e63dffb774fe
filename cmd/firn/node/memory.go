package node

import (
	"io/fs"
	"math"
	"os"
	"runtime/debug"

	"github.com/firnlog/firn/internal/cgroup"
)

// leastMemory is what a container needs, with a few topics and the usual clients. docs/guides/install.md names it.
const leastMemory = 128 << 20

// processMemory is what there is for a node.
type processMemory struct {
	// total is the machine's memory or the container's limit, whichever is lower; 0 if neither is known.
	total int64
	// collector is the limit by which Go's collector works: GOMEMLIMIT where it is set, else what total leaves.
	collector int64
}

// findMemory asks the system and the environment.
func findMemory() processMemory {
	found := processMemory{total: totalMemory(os.DirFS("/")), collector: debug.SetMemoryLimit(-1)} // -1 only reads it
	if found.total > 0 && os.Getenv("GOMEMLIMIT") == "" {
		found.collector = leftForGo(found.total)
	}
	return found
}

func totalMemory(root fs.FS) int64 {
	machine := machineMemory(root)
	if limit, limited := cgroup.MemoryLimit(root); limited && (machine == 0 || limit < machine) {
		return limit
	}
	return machine
}

// bytes is what the node's budgets go by; 0 is no limit.
func (m processMemory) bytes() int64 {
	bytes := m.collector
	if m.total > 0 {
		bytes = min(bytes, leftForGo(m.total))
	}
	if bytes == math.MaxInt64 {
		return 0
	}
	return bytes
}

// leftForGo leaves a tenth of the total, and 32 MiB at least, for what the collector does not count: the program
// itself, and what the kernel holds of sockets and files. It never leaves less than half to Go.
func leftForGo(total int64) int64 {
	return max(total-max(total/10, 32<<20), total/2)
}
