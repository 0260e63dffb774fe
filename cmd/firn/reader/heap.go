package reader

import (
	"context"
	"os"
	"runtime/debug"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// heapBytes is the Go runtime's soft memory limit, chosen to keep the process within 256 MiB.
const heapBytes = 170 << 20

// LimitHeap makes the garbage collector keep a command within its memory, unless GOMEMLIMIT is set.
func LimitHeap(ctx context.Context) {
	if cli.HasOwnProcess(ctx) && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapBytes)
	}
}
