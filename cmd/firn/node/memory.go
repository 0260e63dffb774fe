package node

import (
	"io/fs"
	"math"
	"os"
	"runtime/debug"

	"github.com/firnlog/firn/internal/system/cgroup"
)

// leastMemory is the minimum memory that a node needs for a few topics and typical clients (see
// docs/guides/install.md). A node with less logs a warning.
const leastMemory = 128 << 20

// processMemory is the memory available to a node.
type processMemory struct {
	// total is the machine's memory or the container's limit, whichever is lower; 0 if neither is known.
	total int64
	// collector is the garbage collector's memory limit: GOMEMLIMIT if set, otherwise leftForGo(total), or math.MaxInt64
	// if total is unknown too.
	collector int64
}

// findMemory reads the memory limits from the system and the environment.
func findMemory() processMemory {
	// -1 reads the runtime's limit without changing it.
	found := processMemory{total: totalMemory(os.DirFS("/")), collector: debug.SetMemoryLimit(-1)}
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

// bytes returns the memory from which the node derives its budgets, or 0 if the total is unknown and the garbage
// collector has no limit either.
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

// leftForGo returns total minus a reserve for memory that the Go runtime does not count: the binary, and kernel
// memory for sockets and files. The reserve is a tenth, at least 32 MiB, but never more than half.
func leftForGo(total int64) int64 {
	return max(total-max(total/10, 32<<20), total/2)
}
