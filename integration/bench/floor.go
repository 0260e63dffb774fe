//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// addFloor measures what the machine alone makes of the processor time that the heavy work of a block took: the same
// load goes to an echo server, with and without a burner on each processor.
func (b *bench) addFloor(ctx context.Context, block report.Block, echoed side) (err error) {
	burners := []*burner{
		{
			place: launch.Place{CPU: b.options.brokerCPU, Idle: true}, percent: block.Excess(report.Busy),
			metric: report.BurntAtBroker,
		},
		{place: aside(), percent: block.Excess(report.HeavyBusy), metric: report.BurntAtClient},
	}
	with := echoed
	with.before = func(ctx context.Context) (err error) {
		for _, one := range burners {
			if one.assistant, err = b.assist(ctx, one.place, assistance{Burn: one.percent / 100}); err != nil {
				return err
			}
			one.began = time.Now()
		}
		return nil
	}
	with.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		done, values, err := echoed.run(ctx, bytes)
		if err != nil {
			return 0, nil, err
		}
		return done, values, errors.Join(burners[0].note(values), burners[1].note(values))
	}
	with.after = func(context.Context) error { return errors.Join(burners[0].stop(), burners[1].stop()) }
	foreign := b.foreign // the row is judged by the runs of the broker
	floor, err := b.block(ctx, comparison{subject: with, base: &echoed})
	b.foreign = foreign
	if err != nil {
		return errors.Join(err, with.after(ctx))
	}
	runs := slices.Concat(block.Subject, block.Base)
	for i, values := range slices.Concat(floor.Subject, floor.Base) {
		runs[i][report.FloorP50], runs[i][report.FloorP99] = values[report.P50], values[report.P99]
		for _, one := range burners {
			runs[i][one.metric] = values[one.metric]
		}
	}
	return nil
}

// burner is a process that uses up a share of a processor.
type burner struct {
	*assistant
	place   launch.Place
	percent float64
	metric  report.Metric
	began   time.Time
}

// note adds to a run's values how much it has really burnt.
func (b *burner) note(values report.Values) error {
	burnt, err := b.progress()
	values[b.metric] = 100 * float64(burnt) / float64(time.Since(b.began))
	return err
}

// burn uses a share of a processor until the context ends, and counts the nanoseconds. It is the mildest neighbour that
// takes so much: evenly, giving way, and without touching memory.
func burn(ctx context.Context, share float64, burnt *atomic.Int64) error {
	const step = time.Millisecond
	var first, now unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &first)
	for began := time.Now(); err == nil && ctx.Err() == nil; {
		if ahead := time.Duration(float64(burnt.Load())/max(share, 0.001)) - time.Since(began); ahead > 0 {
			wait(ctx.Done(), ahead)
		}
		for from := time.Now(); time.Since(from) < step; {
			spin()
		}
		err = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &now)
		burnt.Store(now.Nano() - first.Nano())
	}
	return err
}

// spin burns a moment and offers the processor to others. Even with SCHED_IDLE a thread may be picked while another
// waits, and would run until the kernel's next tick.
func spin() {
	const moment = 20 * time.Microsecond
	for from := time.Now(); time.Since(from) < moment; {
		continue
	}
	_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // it never fails
}
