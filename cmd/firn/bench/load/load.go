package load

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/latency"
)

// overrun is how long overdue records may still be sent after the schedule ends. Without it, a brief stall at the end
// would look as if the cluster could not sustain the rate.
const overrun = time.Second

// Load describes a producer workload.
type Load struct {
	// Clients send the records round-robin.
	Clients []*kgo.Client
	Topic   string
	// Values are the record values, which are used round-robin. They must all have the same length.
	Values [][]byte
	// Keys are chosen at random, using Seed. If Keys is empty, records have no key.
	Keys [][]byte
	Seed uint64
	// PerSecond is the target rate in records (open loop). 0 sends as fast as possible (closed loop).
	PerSecond float64
	// WarmUp is how long to produce at the same rate before the measurement starts.
	WarmUp time.Duration
	// Duration and Records limit the run, whichever is reached first. 0 means no limit; at least one must be set.
	Duration time.Duration
	Records  int64
	// Timeout aborts the run if no outstanding record completes for this long. 0 means no timeout.
	Timeout time.Duration
	// Observe, if not nil, is called once a second.
	Observe func(Progress)
}

// Progress is a snapshot of a running Load.
type Progress struct {
	WarmUp  bool
	Elapsed time.Duration // since the current phase began
	Records int64         // the number of acknowledged records
	Failed  int64
	// RecentBytes is the size of the keys and values acknowledged in the last second.
	RecentBytes int64
}

// Produced is the result of a Load.
type Produced struct {
	Records int64 // the number of acknowledged records
	Bytes   int64 // key and value bytes of acknowledged records
	Failed  int64
	Unknown int64 // records still in flight when the benchmark was aborted
	Unsent  int64 // records that were scheduled, but not sent before the deadline
	// FirstFailure is the first produce error of one of the clients, or nil if no record failed.
	FirstFailure error
	// Elapsed is the time from the start of the measurement to the last acknowledgement.
	Elapsed time.Duration
	// Latency is the time from a record's scheduled send time to its acknowledgement. With an unlimited rate, it is
	// measured from the call to the producer.
	Latency *latency.Histogram
	// StartDelay is the delay between a record's scheduled send time and the call to the producer. It grows if this
	// process or machine is overloaded, or if a slow cluster fills the client's buffer. It is empty with an unlimited
	// rate.
	StartDelay *latency.Histogram
}

// Run produces until the load is complete or interrupt is cancelled, and waits for the acknowledgements. If ctx is
// cancelled or the run stalls, it returns the partial result with an error.
func (l *Load) Run(ctx, interrupt context.Context) (Produced, error) {
	if l.WarmUp > 0 {
		warmUp := l.warmUp()
		if _, err := l.run(ctx, interrupt, warmUp); err != nil || interrupt.Err() != nil {
			return newTally().Produced, err
		}
	}
	return l.run(ctx, interrupt, l.measured())
}

// phase is one part of a run: the warm-up or the measurement.
type phase struct {
	isWarmUp bool
	began    time.Time
	schedule latency.Schedule
	open     bool
	total    int64     // the number of records to send; math.MaxInt64 means no limit
	bounded  bool      // true if deadline is set, in which case fewer than total records may be sent
	deadline time.Time // if bounded is true, no record is passed to a producer after this time
	track    tracker   // numbers the records of an EndToEnd run; otherwise nil
}

// tracker identifies produced records by number, so that they can be matched with consumed records.
type tracker interface {
	// stamp writes the number into a value.
	stamp(value []byte, number int64)
	// acknowledged is called for each record that the cluster acknowledges.
	acknowledged(number int64)
}

func (l *Load) warmUp() phase {
	p := l.phase(l.WarmUp, math.MaxInt64)
	p.isWarmUp = true
	return p
}

func (l *Load) measured() phase {
	records := l.Records
	if records == 0 {
		records = math.MaxInt64
	}
	return l.phase(l.Duration, records)
}

// phase returns a phase that starts now. A duration of 0 means no time limit.
func (l *Load) phase(duration time.Duration, records int64) phase {
	now := time.Now()
	p := phase{began: now, total: records}
	if l.PerSecond > 0 {
		p.open, p.schedule = true, latency.NewSchedule(now, l.PerSecond)
	}
	if duration == 0 {
		return p
	}
	p.bounded, p.deadline = true, now.Add(duration)
	if p.open {
		p.total = min(records, p.schedule.Operations(duration))
		p.deadline = p.deadline.Add(overrun)
	}
	return p
}

func (l *Load) run(ctx, interrupt context.Context, p phase) (Produced, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	senders := make([]*sender, len(l.Clients))
	for i := range senders {
		senders[i] = newSender(l, i)
	}
	watching, stopWatching := context.WithCancel(ctx)
	var watcher, sending sync.WaitGroup
	watcher.Go(func() { l.watch(watching, p, senders, giveUp) })
	for i, s := range senders {
		sending.Go(func() { s.run(ctx, interrupt, p, int64(i), int64(len(senders))) })
	}
	sending.Wait()
	stopWatching()
	watcher.Wait()
	return l.result(ctx, interrupt, p, senders)
}

func (l *Load) result(ctx, interrupt context.Context, p phase, senders []*sender) (Produced, error) {
	total := newTally()
	given := int64(0)
	for _, s := range senders {
		total.add(s)
		given += s.given.Load()
	}
	total.Unknown = given - total.Records - total.Failed
	if !total.last.IsZero() {
		total.Elapsed = total.last.Sub(p.began)
	}
	if p.open && p.bounded && interrupt.Err() == nil && ctx.Err() == nil {
		total.Unsent = p.total - given
	}
	return total.Produced, context.Cause(ctx)
}

// watch calls Observe every second, and aborts the run if it stalls for Timeout.
func (l *Load) watch(ctx context.Context, p phase, senders []*sender, giveUp context.CancelCauseFunc) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var before Progress
	bytesBefore, moved := int64(0), p.began
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		progress := Progress{WarmUp: p.isWarmUp, Elapsed: now.Sub(p.began)}
		given, bytes := int64(0), int64(0)
		for _, s := range senders {
			given += s.given.Load()
			bytes += s.addProgress(&progress)
		}
		progress.RecentBytes = bytes - bytesBefore
		if done := progress.Records + progress.Failed; done != before.Records+before.Failed || done == given {
			moved = now
		}
		if l.Timeout > 0 && now.Sub(moved) >= l.Timeout {
			giveUp(fmt.Errorf("the cluster has acknowledged nothing for %v; see the broker's log, or increase --timeout",
				l.Timeout))
			return
		}
		before, bytesBefore = progress, bytes
		if l.Observe != nil {
			l.Observe(progress)
		}
	}
}
