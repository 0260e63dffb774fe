package compaction

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
)

// Beside live traffic a pass gives way by itself, or, in a codec, on a thread and a processor of its own.
func TestPassesRunInTheBackground(t *testing.T) {
	const records, batches, keys = 4000, 4, 7
	for _, codec := range []record.Codec{record.None, record.Snappy} {
		synctest.Test(t, func(t *testing.T) {
			passes, ordinary, most := 0, runtime.GOMAXPROCS(0), 0
			machine := heavy.InMemory()
			machine.GiveWay = func() time.Duration { passes++; return 0 }
			budget := heavy.New(machine)
			budget.BeginLive(1)
			budget.EndLive()
			stats, err := clean(t.Context(), logOf(codec, records, keys, records/batches, 2000), newWorkspace(1<<20, 0.9), passOptions{
				Heavy: budget,
				Throttle: func(context.Context, int) error {
					most = max(most, runtime.GOMAXPROCS(0))
					time.Sleep(time.Millisecond)
					return nil
				},
			})
			if err != nil || stats.RecordsRead != records || stats.RecordsKept != keys {
				t.Errorf("%v: %+v, %v", codec, stats, err)
			}
			if inSteps := codec == record.None; inSteps != (passes >= 2*batches) || inSteps != (most == ordinary) {
				t.Errorf("%v: gave way %d times, with %d of Go's processors for %d", codec, passes, most, ordinary)
			}
		})
	}
}
