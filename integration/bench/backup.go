//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/integration/bench/distant"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

const (
	// backupInterval is the default of firn.backup.interval.ms.
	backupInterval = 5 * time.Second
	// openPoints and fullPoints are the lengths of a run in intervals, at a fixed rate and at full speed. Whole
	// intervals give every run the same number of pauses and copies.
	openPoints, fullPoints = 2, 2
	// fullSpeedStep is the bytes between two looks at the clock.
	fullSpeedStep = 32 << 20
)

func backupRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "hot-beside-backup", Section: "During background work", Class: "A", Subject: "with", Base: "without",
			What: "16 KiB requests at 20 MB/s to six partitions of one node, with and without the continuous backup to the " +
				"model of Amazon S3. The same requests then go at full speed, which gives the last three figures",
			Metrics: []report.Metric{
				report.P50, report.P99, report.Busy, report.Paused, report.Unthrottled, report.CaughtUp, report.MoreResident,
			},
			Goals: []report.Goal{
				{Metric: report.P50, AtMost: true, Value: 1.1},
				{Metric: report.P99, AtMost: true, Value: 1.5},
				{Metric: report.Busy, AtMost: true, Value: 1.5},
				{Metric: report.Paused, Absolute: true, AtMost: true, Value: 1},
				{Metric: report.Unthrottled, Value: 0.8},
				{Metric: report.CaughtUp, Absolute: true, AtMost: true, Value: 10},
				{Metric: report.MoreResident, Absolute: true, AtMost: true, Value: 64},
			},
			ByName: true, Seconds: 700,
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) { return b.backupRow(ctx) },
	}}
}

// backupRun is one run on a new node with an empty store, so that no run pays for the uploads of another.
type backupRun struct {
	*bench
	interval time.Duration
	node     *running
	produce  replay.Produce
}

func (b *bench) backupRow(ctx context.Context) (report.Result, error) {
	defer b.dropDistant()
	load := openLoad{megabytesPerSecond: 20, produceLoad: produceLoad{smallShape(), 6, replay.AcksAll, "A", 1, 5}}
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	sideOf := func(interval time.Duration) side {
		r := &backupRun{bench: b, interval: interval}
		return side{
			open: true, before: func(ctx context.Context) error { return r.start(ctx, load, batch) },
			run:   func(ctx context.Context, _ int64) (int64, report.Values, error) { return r.run(ctx, load) },
			after: func(context.Context) error { b.stopAll(); b.dropDistant(); return nil },
		}
	}
	base := sideOf(0)
	return b.compare(ctx, comparison{subject: sideOf(backupInterval), base: &base, complete: addMoreResident})
}

// addMoreResident gives each run with the backup the memory that it took beyond the mean of those without.
func addMoreResident(_ context.Context, block report.Block) error {
	var without float64
	for _, run := range block.Base {
		without += run[report.Loaded] / float64(len(block.Base))
	}
	for _, run := range block.Subject {
		run[report.MoreResident] = run[report.Loaded] - without
	}
	return nil
}

func (r *backupRun) start(ctx context.Context, load openLoad, batch replay.Batch) error {
	store, err := r.distantStore(ctx)
	if err != nil {
		return err
	}
	dir, err := r.folder("backup")
	if err != nil {
		return err
	}
	if r.node, err = r.startOn(ctx, "history", dir, "firn.log.flush.policy=os",
		fmt.Sprint("firn.backup.interval.ms=", r.interval.Milliseconds())); err != nil {
		return err
	}
	r.produce = load.to(r.node, batch)
	if r.produce.Topic, err = r.topic(ctx, r.node, load.partitions, nil); err != nil {
		return err
	}
	if _, err := store.control(ctx, distant.Control{}); err != nil { // turns the delays on
		return err
	}
	_, err = r.steadily(ctx, load, 1) // opens files and makes buffers, also those of the first copy
	return err
}

// steadily produces at the load's rate for some intervals.
func (r *backupRun) steadily(ctx context.Context, load openLoad, intervals int) (report.Values, error) {
	defer r.goFirst()()
	produce := r.produce
	produce.PerSecond = load.perSecond(produce.Batch)
	_, values, err := send(ctx, produce, int64(load.megabytesPerSecond*intervals)*1e6*int64(backupInterval.Seconds()))
	return values, err
}

// intervals shortens a run for the quick effort.
func (r *backupRun) intervals(wanted int) int {
	return max(int(float64(wanted)*r.options.effort.scale), 1)
}

func (r *backupRun) run(ctx context.Context, load openLoad) (done int64, values report.Values, err error) {
	const pauses = "firn_backup_paused_seconds_total"
	before, err := r.node.metric(ctx, pauses)
	if err != nil {
		return 0, nil, err
	}
	var open sample
	began := time.Now()
	if err := r.node.watch(ctx, time.Hour, &open, func() (err error) {
		open.values, err = r.steadily(ctx, load, r.intervals(openPoints))
		open.elapsed = time.Since(began)
		return err
	}); err != nil {
		return 0, nil, err
	}
	after, err := r.node.metric(ctx, pauses)
	if err != nil {
		return 0, nil, err
	}
	if (after > before) != (r.interval > 0) {
		return 0, nil, fmt.Errorf("the broker paused for %g s with an interval of %v", after-before, r.interval)
	}
	values = open.values
	if after > before { // the base has no value
		values[report.Paused] = 100 * (after - before) / open.elapsed.Seconds()
	}
	full := sample{values: report.Values{}}
	err = r.node.watch(ctx, 100*time.Millisecond, &full, func() error { return r.flatOut(ctx, &full, values) })
	values[report.Loaded] = full.values[report.Resident]
	return full.bytes, values, err
}

// flatOut produces at full speed, and then waits until the backup has all records.
func (r *backupRun) flatOut(ctx context.Context, full *sample, values report.Values) error {
	began := time.Now()
	for ; full.elapsed < time.Duration(r.intervals(fullPoints))*backupInterval; full.elapsed = time.Since(began) {
		sent, _, err := send(ctx, r.produce, fullSpeedStep)
		if err != nil {
			return err
		}
		full.bytes += sent
	}
	values[report.Unthrottled] = float64(full.bytes) / 1e6 / full.elapsed.Seconds()
	if r.interval == 0 {
		return nil
	}
	err := every(ctx, 200*time.Millisecond, 2*time.Minute, func(ctx context.Context) error {
		age, err := r.node.metric(ctx, `firn_tier_at_risk_age_seconds{backup="true"}`)
		if err == nil && age != 0 {
			err = fmt.Errorf("the backup lacks records that are %g s old", age)
		}
		return err
	})
	values[report.CaughtUp] = (time.Since(began) - full.elapsed).Seconds()
	return err
}

// metric returns the sum of a series over all nodes.
func (r *running) metric(ctx context.Context, series string) (sum float64, _ error) {
	for _, node := range r.nodes {
		value, err := metricAt(ctx, node.HTTP, series)
		if err != nil {
			return 0, err
		}
		sum += value
	}
	return sum, nil
}

func metricAt(ctx context.Context, address, series string) (float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, err
	}
	page, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(page), "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", series, err)
	}
	return value, nil
}
