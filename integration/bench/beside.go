//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
	"github.com/firnlog/firn/integration/launch"
)

// scene sets up a broker with heavy work for it, and hands both to what measures.
type scene func(b *bench, ctx context.Context, measure measureBeside) (report.Result, error)

// measureBeside compares live traffic with and without heavy work. The first node of a cluster gets all of it.
type measureBeside func(r *running, work heavy) (report.Result, error)

// heldMegabytes is the rate of the replay in hot-beside-replay, per second.
const heldMegabytes = 200

func besideRows() []entry {
	var entries []entry
	for _, c := range []struct {
		name, while string
		goal        float64
		byName      bool
		scene       scene
	}{
		{
			"hot-beside-replay", "four consumers read from an S3 server at 200 MB/s in total",
			1.3, false, replayScene(heldMegabytes * 1e6),
		},
		{"hot-beside-full-replay", "four consumers read from an S3 server at full speed", 1.2, true, replayScene(0)},
		{
			"catchup-8", "eight consumers read at full speed from the local disk, missing the page cache",
			1.2, false, (*bench).catchUpScene,
		},
		{
			"produce-while-cleaning", "the log cleaner compacts another partition at full speed",
			1.1, false, (*bench).cleaningScene,
		},
		{
			"hot-beside-scrub", "`firn broker scrub` checks segments at full speed, missing the page cache",
			1.3, true, (*bench).scrubScene,
		},
		{
			"hot-beside-search", "the console searches all values of a topic in the page cache for a word",
			1.3, true, (*bench).searchScene,
		},
		{
			"hot-beside-upload", "a backlog of four partitions in 16 MiB segments is uploaded to an S3 server",
			1.2, true, uploadScene(false),
		},
		{
			"hot-beside-packing", "a backlog of four partitions in 16 MiB segments is packed and uploaded to an S3 server",
			1.2, true, uploadScene(true),
		},
		{
			"hot-beside-indexing", "the broker downloads and indexes the keys of 16 MiB segments from an S3 server",
			1.1, true, (*bench).indexingScene,
		},
		{
			"hot-beside-backfill", "the broker exports JSON records from a file:// bucket to a new Iceberg table",
			1.5, true, (*bench).backfillScene,
		},
		{
			"hot-beside-follower", "one of three nodes catches up on another topic from the same leader after a restart. The " +
				"followers run on the client's core, but their CPU time counts as the broker's",
			1.5, true, (*bench).followerScene,
		},
	} {
		row := report.Row{
			Name: c.name, Section: "During background work", Class: "A", Subject: "with", Base: "without",
			What: "16 KiB requests at 10 MB/s with acks=1, while " + c.while, ByName: c.byName, Seconds: 280,
			Metrics: append(latencyMetrics(), report.HeavyRate, report.HeavyBusy, report.FloorP50, report.FloorP99,
				report.BurntAtBroker, report.BurntAtClient),
			Goals: []report.Goal{{Metric: report.P99, AtMost: true, Value: c.goal, Floor: report.FloorP99}},
		}
		if row.Name == "hot-beside-replay" { // a slower replay would be easier to hide
			held := report.Goal{Metric: report.HeavyRate, Absolute: true, Value: 0.95 * heldMegabytes}
			row.Goals = append(row.Goals, held)
		}
		entries = append(entries, entry{Row: row, run: func(ctx context.Context, b *bench) (report.Result, error) {
			b.stopAll()
			defer b.stopAll()
			return c.scene(b, ctx, func(r *running, work heavy) (report.Result, error) { return b.besideRow(ctx, r, work) })
		}})
	}
	return entries
}

func (b *bench) besideRow(ctx context.Context, r *running, work heavy) (_ report.Result, err error) {
	load := openLoad{produceLoad: produceLoad{smallShape(), 4, replay.AcksLeader, "A", 4, 5}, megabytesPerSecond: 10}
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	topic, err := b.topicOfFirst(ctx, r, load.partitions)
	if err != nil {
		return report.Result{}, err
	}
	echo, err := b.assist(ctx, launch.Place{CPU: b.options.brokerCPU}, assistance{Echo: true})
	if err != nil {
		return report.Result{}, err
	}
	defer func() { err = errors.Join(err, echo.stop(), r.drop(ctx, topic)) }()
	live := func(address, topic string) side {
		produce := load.to(r, batch)
		produce.Leaders, produce.Topic, produce.PerSecond = []string{address}, topic, load.perSecond(batch)
		return side{
			broker: r, open: true, bytes: load.bytes(b.options.effort),
			run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
				defer b.goFirst()()
				return send(ctx, produce, bytes)
			},
			after: func(context.Context) error { return r.sync() },
		}
	}
	without, echoed := live(r.Address, topic), live(echo.says, replay.EchoTopic)
	for _, s := range []side{without, echoed} {
		if _, _, err := s.run(ctx, s.bytes/8); err != nil { // opens files and makes buffers
			return report.Result{}, err
		}
	}
	return b.compare(ctx, comparison{
		subject: b.burdened(without, work, echo), base: &without,
		complete: func(ctx context.Context, block report.Block) error { return b.addFloor(ctx, block, echoed) },
	})
}

// topicOfFirst creates a topic of which the first node leads all.
func (b *bench) topicOfFirst(ctx context.Context, r *running, partitions int) (string, error) {
	if len(r.nodes) == 1 {
		return b.topic(ctx, r, partitions, nil)
	}
	name := b.topicName()
	return name, r.createReplicated(ctx, name, partitions, func(int) int { return 0 })
}

const (
	// firstBacklog is how many bytes of work are made for each second of a run. It doubles whenever the work is done
	// before the run, up to largestBacklog.
	firstBacklog, largestBacklog = 400e6, 3200e6
	// aftermath is for what heavy work has under way when it is stopped, such as reads ahead.
	aftermath = 300 * time.Millisecond
)

// burdened is a side with heavy work beside it, which is under way before the first request and after the last.
func (b *bench) burdened(live side, work heavy, echo *assistant) side {
	with, backlog := live, firstBacklog
	with.before = func(ctx context.Context) error {
		if err := work.start(ctx, int64(backlog*b.options.effort.openSeconds)); err != nil {
			return err
		}
		return eventually(ctx, time.Minute, func(ctx context.Context) error {
			p, err := work.progress(ctx)
			if err == nil && p.bytes == 0 {
				err = errors.New("the heavy work does not begin")
			}
			return err
		})
	}
	with.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		helpers := slices.DeleteFunc(slices.Clone(b.beside), func(pid int) bool { return pid == echo.cmd.Process.Pid })
		if linked, ok := b.brokers[firnLinked]; ok {
			helpers = append(helpers, linked.PID)
		}
		first, err := readHeavy(ctx, work, helpers)
		if err != nil {
			return 0, nil, err
		}
		done, values, err := live.run(ctx, bytes)
		if err != nil {
			return 0, nil, err
		}
		last, err := readHeavy(ctx, work, helpers)
		switch {
		case err != nil:
			return 0, nil, err
		case last.over && backlog >= largestBacklog:
			return 0, nil, errors.New("the heavy work is done before the run is over")
		case last.over:
			backlog *= 2
			return 0, nil, errAgain
		}
		seconds := last.at.Sub(first.at).Seconds()
		values[report.HeavyRate] = float64(last.bytes-first.bytes) / 1e6 / seconds
		values[report.HeavyBusy] = 100 * (last.helpers - first.helpers).Seconds() / seconds
		return done, values, nil
	}
	with.after = func(ctx context.Context) error {
		return errors.Join(work.stop(ctx), pause(ctx, aftermath), live.after(ctx))
	}
	return with
}

// heavyReading is where heavy work stands at a time.
type heavyReading struct {
	progress
	at      time.Time
	helpers time.Duration // processor time of its consumers and its store
}

func readHeavy(ctx context.Context, work heavy, helpers []int) (heavyReading, error) {
	p, err := work.progress(ctx)
	if err != nil {
		return heavyReading{}, err
	}
	at := time.Now()
	used, err := sampler.Of(helpers...)
	return heavyReading{progress: p, at: at, helpers: used.CPU}, err
}
