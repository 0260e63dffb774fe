//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
)

// side is one of the things that a row compares.
type side struct {
	broker *running // nil if it is about none
	// run does the workload once, of about so many bytes, and returns how many it were and what it measured. before and
	// after, which may be nil, are what each run needs and what it leaves, outside of the measurement.
	run           func(ctx context.Context, bytes int64) (done int64, values report.Values, err error)
	before, after func(ctx context.Context) error

	// open says that the workload has a rate of its own, and its times count: nothing is sampled while it runs.
	open bool
	// bounded says that a run needs no more room for being longer, so that only time limits it.
	bounded bool

	bytes int64 // of a run, once it is warm
	// unsteady says that the warm-up reached its time limit before it converged.
	unsteady bool
}

func (s *side) name() string {
	if s.broker == nil {
		return "the other side"
	}
	return string(s.broker.kind)
}

// sample is one run.
type sample struct {
	values  report.Values
	bytes   int64
	elapsed time.Duration
}

// once does a side's workload once, with what belongs around it.
func (b *bench) once(ctx context.Context, s *side) (sample, error) {
	runtime.GC() // not during the run
	if s.before != nil {
		if err := s.before(ctx); err != nil {
			return sample{}, err
		}
	}
	result, err := b.measured(ctx, s)
	result.values.Round()
	if err == nil && s.after != nil {
		err = s.after(ctx)
	}
	return result, err
}

// measured does a side's workload and adds what its broker has used.
func (b *bench) measured(ctx context.Context, s *side) (sample, error) {
	machine, err := sampler.OfMachine()
	if err != nil {
		return sample{}, err
	}
	used, err := b.used()
	if err != nil {
		return sample{}, err
	}
	result := sample{}
	work := func() (err error) {
		began := time.Now()
		result.bytes, result.values, err = s.run(ctx, s.bytes)
		result.elapsed = time.Since(began)
		return err
	}
	period := samplePeriod
	if s.open {
		period = time.Hour
	}
	if s.broker == nil {
		err = work()
	} else if err = s.broker.watch(ctx, period, &result, work); err != nil {
		err = fmt.Errorf("%s: %w", s.broker.kind, err)
	}
	if err != nil {
		return sample{}, err
	}
	return result, b.disturbance(machine, used)
}

// samplePeriod is between two looks at a broker's memory.
const samplePeriod = 100 * time.Millisecond

// watch adds to a sample what the broker uses while the work is done.
func (r *running) watch(ctx context.Context, period time.Duration, result *sample, work func() error) error {
	before, err := sampler.Of(r.pids()...)
	if err != nil {
		return err
	}
	if r.kind == apacheKafka {
		work = r.withCompilerShare(result, work)
	}
	watching, stop := context.WithCancel(ctx)
	resident := make(chan int64, 1)
	go func() { resident <- sampler.Watch(watching, period, r.pids()...) }()
	err = work()
	stop()
	most := <-resident
	if err != nil {
		return err
	}
	after, err := sampler.Of(r.pids()...)
	if err != nil {
		return err
	}
	usage, gigabytes := after.Since(before), float64(result.bytes)/1e9
	result.values[report.Busy] = 100 * usage.CPU.Seconds() / result.elapsed.Seconds()
	result.values[report.Resident] = float64(most) / 1e6
	if gigabytes > 0 {
		result.values[report.CPUPerGB] = usage.CPU.Seconds() / gigabytes
		result.values[report.Switches] = float64(usage.Voluntary+usage.Involuntary) / gigabytes
		result.values[report.Calls] = float64(usage.Reads+usage.Writes) / gigabytes
	}
	return nil
}

// withCompilerShare makes the work also record how much of the core Kafka's JIT compilers used meanwhile.
func (r *running) withCompilerShare(result *sample, work func() error) func() error {
	return func() error {
		before, err := sampler.CompilerTime(r.pids()...)
		if err != nil {
			return err
		}
		if err := work(); err != nil {
			return err
		}
		after, err := sampler.CompilerTime(r.pids()...)
		result.values[report.Compiling] = 100 * (after - before).Seconds() / result.elapsed.Seconds()
		return err
	}
}

// used is the processor time of this process, those it has waited for, and all that belong to the row.
func (b *bench) used() (time.Duration, error) {
	own, err := sampler.Of(os.Getpid())
	if err != nil {
		return 0, err
	}
	total, others := own.CPU+own.Children, slices.Clone(b.beside)
	for _, r := range b.brokers {
		others = append(others, r.pids()...)
	}
	for _, pid := range others {
		p, err := sampler.Of(pid)
		if err != nil {
			return 0, err
		}
		total += p.CPU
	}
	return total, nil
}

// disturbance notes what others have used since two readings.
func (b *bench) disturbance(machine sampler.Machine, used time.Duration) error {
	now, err := sampler.OfMachine()
	if err != nil {
		return err
	}
	usedNow, err := b.used()
	if err != nil {
		return err
	}
	b.foreign = append(b.foreign, now.Foreign(machine, usedNow-used))
	return nil
}

// comparison is how a row gets its figures.
type comparison struct {
	subject side
	base    *side // nil: nothing to compare with
	beside  *side // firn with its default policy; nil if the subject has it
	blocks  int   // 0 leaves it to the effort
	once    bool  // one run of each side is all, because a run takes long
	// steady is the rate that must stop rising in Kafka's warm-up; "" needs no warm-up.
	steady report.Metric
	// complete, which may be nil, adds values to the runs of a block that has just been measured.
	complete func(ctx context.Context, block report.Block) error
}

// compare warms both sides and runs blocks of base, subject, subject, base.
func (b *bench) compare(ctx context.Context, c comparison) (report.Result, error) {
	var result report.Result
	if b.subjectOnly {
		c.base, c.complete = nil, nil
	}
	for _, s := range []*side{c.base, &c.subject, c.beside} {
		if s == nil {
			continue
		}
		warm, err := b.warmUp(ctx, s, c.steady)
		if err != nil {
			return result, err
		}
		result.WarmUp = max(result.WarmUp, float64(warm)/1e9)
		result.Unsteady = result.Unsteady || s.unsteady
	}
	b.foreign = nil
	if c.once {
		c.blocks = 1
	}
	for range cmp.Or(c.blocks, b.options.effort.blocks) {
		block, err := b.block(ctx, c)
		if err == nil && c.complete != nil {
			err = c.complete(ctx, block)
		}
		if err != nil {
			return result, err
		}
		result.Blocks = append(result.Blocks, block)
		if c.beside != nil {
			run, err := b.once(ctx, c.beside)
			if err != nil {
				return result, err
			}
			result.Default = append(result.Default, run.values)
		}
	}
	return result, nil
}

func (b *bench) block(ctx context.Context, c comparison) (report.Block, error) {
	var block report.Block
	order := []*side{c.base, &c.subject, &c.subject, c.base}
	if c.once {
		order = order[:2]
	}
	for _, s := range order {
		if s == nil {
			continue
		}
		run, err := b.once(ctx, s)
		if err != nil {
			return block, err
		}
		if s == c.base {
			block.Base = append(block.Base, run.values)
		} else {
			block.Subject = append(block.Subject, run.values)
		}
	}
	return block, nil
}

// compileTime is how long a new cluster of Kafka is warmed at least.
const compileTime = 5 * time.Minute

// firstWarmUps is how many times a row's least warm-up a new Kafka gets.
const firstWarmUps = 6

// compiles reports whether Kafka needs more than so much warm-up in a row. Its compiler shares the processor with it
// and gets on so slowly that runs agree long before it is fast, most of all in a cluster.
func (r *running) compiles(warmed time.Duration, effort effort) bool {
	if len(r.nodes) > 1 {
		return warmed < 4*effort.leastWarmUp || time.Since(r.started).Seconds() < compileTime.Seconds()*effort.scale
	}
	return warmed < effort.leastWarmUp || r.warmed+warmed < firstWarmUps*effort.leastWarmUp
}

// warmUp finds out how many bytes make a run of the wanted length, which takes a short run and a whole one. Kafka goes
// on until it has converged or reached the time limit. It tells how many bytes it took.
func (b *bench) warmUp(ctx context.Context, s *side, metric report.Metric) (total int64, err error) {
	if metric == "" {
		return 0, nil
	}
	effort := b.options.effort
	const first = 32 << 20
	s.bytes = first
	var runs []report.Values
	for began := time.Now(); ; {
		run, err := b.once(ctx, s)
		if err != nil {
			return total, err
		}
		if run.bytes == 0 {
			return total, fmt.Errorf("a run on %s did nothing", s.name())
		}
		total += run.bytes
		runs = append(runs, run.values)
		if share, ok := run.values[report.Compiling]; ok {
			b.say("warming up %s: %.0f %s, JIT compilers at %.1f %%", s.name(), run.values[metric], metric, share)
		}
		s.bytes = max(int64(float64(run.bytes)/run.elapsed.Seconds()*effort.runSeconds), 1<<20)
		if !s.bounded {
			s.bytes = min(s.bytes, effort.mostPerRun)
		}
		warmed, steady := time.Since(began), report.Converged(runs, metric)
		switch {
		case len(runs) == 1 && run.elapsed.Seconds() < effort.runSeconds:
		case s.broker == nil || s.broker.kind != apacheKafka:
			return total, nil
		case s.broker.compiles(warmed, effort):
		case steady || warmed > effort.mostWarmUp*time.Duration(len(s.broker.nodes)):
			s.broker.warmed += warmed
			s.unsteady = !steady
			b.say("%s is warmed with %.1f GB, converged: %t", s.name(), float64(total)/1e9, steady)
			return total, nil
		}
	}
}
