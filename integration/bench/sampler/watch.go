package sampler

import (
	"context"
	"time"
)

// Watch reads processes again and again until the context ends and returns the largest resident memory that it saw, in
// bytes. It ends, too, when one of them does.
func Watch(ctx context.Context, every time.Duration, pids ...int) (mostResident int64) {
	ticks := time.NewTicker(every)
	defer ticks.Stop()
	for {
		process, err := Of(pids...)
		if err != nil {
			return mostResident
		}
		mostResident = max(mostResident, process.Resident)
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return mostResident
		}
	}
}
