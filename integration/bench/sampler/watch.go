package sampler

import (
	"context"
	"fmt"
	"time"
)

// Watch reads processes again and again until the context ends and returns the largest resident memory that it saw, in
// bytes. It ends, too, when one of them does.
func Watch(ctx context.Context, every time.Duration, pids ...int) (mostResident int64) {
	ticks := time.NewTicker(every)
	defer ticks.Stop()
	for {
		var resident int64
		for _, pid := range pids { // Of would read hundreds of threads, on the processor of the client
			status, err := numbersOf(fmt.Sprintf("/proc/%d/status", pid))
			if err != nil {
				return mostResident
			}
			resident += status["VmRSS"] << 10
		}
		mostResident = max(mostResident, resident)
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return mostResident
		}
	}
}
