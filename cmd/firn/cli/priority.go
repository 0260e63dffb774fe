package cli

import (
	"context"

	"github.com/firnlog/firn/internal/lowpriority"
)

type ownProcess struct{}

// OwnProcess is the context of a command that has its process to itself.
func OwnProcess(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownProcess{}, true)
}

// HasOwnProcess reports whether a context comes from OwnProcess.
func HasOwnProcess(ctx context.Context) bool { return ctx.Value(ownProcess{}) != nil }

// GiveWay has a command that works in bulk leave the processors to a broker on the same machine whenever that wants
// them. It lasts as long as the process.
func GiveWay(ctx context.Context) {
	if HasOwnProcess(ctx) {
		lowpriority.Process()
	}
}
