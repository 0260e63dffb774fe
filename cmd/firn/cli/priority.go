package cli

import (
	"context"

	"github.com/firnlog/firn/internal/system/lowpriority"
)

type ownProcess struct{}

// OwnProcess marks ctx as belonging to a command that runs alone in its process, and so may change process settings.
func OwnProcess(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownProcess{}, true)
}

// HasOwnProcess reports whether a context comes from OwnProcess.
func HasOwnProcess(ctx context.Context) bool { return ctx.Value(ownProcess{}) != nil }

// LowerPriority lowers the process's CPU priority permanently, so that a bulk command does not slow a broker on the
// same machine. It has an effect only on Linux, and only if ctx comes from OwnProcess.
func LowerPriority(ctx context.Context) {
	if HasOwnProcess(ctx) {
		lowpriority.Process()
	}
}
