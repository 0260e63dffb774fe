//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
	"github.com/firnlog/firn/integration/launch"
)

const (
	keyedRecordBytes = 1 << 10
	// keyedPatience limits a run on brokers that cannot keep the rate.
	keyedPatience = 2 * time.Minute
	// keyedCluster is the name of the nodes of firn while one side is measured.
	keyedCluster brokerKind = "keyed-cluster"
)

// keyedLoad has the shape of the OpenMessaging benchmark.
type keyedLoad struct{ perSecond, partitions int }

// keyedNodes are the three nodes of one side.
type keyedNodes struct {
	kind   brokerKind
	backup time.Duration // its interval; 0 is none
}

// keyedRows compare firn's defaults with three bases. Kafka comes last, because the others stop it.
func keyedRows() []entry {
	atMost := func(metric report.Metric, ratio float64) report.Goal {
		return report.Goal{Metric: metric, AtMost: true, Value: ratio}
	}
	half := func(metric report.Metric) report.Goal {
		return report.Goal{Metric: metric, AtMost: true, Value: 0.5, Unsaturated: true}
	}
	var entries []entry
	for _, base := range []struct {
		keyedNodes
		name, is, class string
		seconds         int
		goals           []report.Goal
	}{
		{
			keyedNodes{firnOS, backupInterval}, "os", "policy `os`", report.ClassBToA, 130,
			[]report.Goal{atMost(report.P50, 1.5), atMost(report.P99, 1.5)},
		},
		{keyedNodes{firnAuto, 0}, "nobackup", "no backup", "B", 130, []report.Goal{atMost(report.P99, 1.5)}},
		{
			keyedNodes{apacheKafka, 0}, "kafka", "Kafka", report.ClassBToA, 480,
			[]report.Goal{half(report.P50), half(report.P99), half(report.CPUPerGB)},
		},
	} {
		for _, load := range []keyedLoad{{1000, 6}, {1000, 100}, {1000, 1000}, {10_000, 6}, {10_000, 100}, {10_000, 1000}} {
			row := report.Row{
				Name: fmt.Sprintf("keyed-%dk-p%d-%s", load.perSecond/1000, load.partitions, base.name), Class: base.class,
				Section: "Keyed records at a fixed rate", Subject: "firn", Base: base.is, Goals: base.goals,
				What: fmt.Sprintf("%d keyed records a second to %d partitions of three nodes", load.perSecond, load.partitions),
				Metrics: []report.Metric{
					report.P50, report.P99, report.ConsumedP50, report.ConsumedP99, report.Messages, report.CPUPerGB,
					report.Busy, report.ClientBusy, report.Compiling, report.Flushes, report.BackedUp, report.Resident,
				},
				ByName: true, Seconds: base.seconds,
			}
			entries = append(entries, entry{Row: row, run: func(ctx context.Context, b *bench) (report.Result, error) {
				return b.keyedRow(ctx, load, base.keyedNodes)
			}})
		}
	}
	return entries
}

// keyedRow measures one side after the other. If they took turns, each run would share its core with the backup and
// the syncs that the other side has left to do.
func (b *bench) keyedRow(ctx context.Context, load keyedLoad, base keyedNodes) (result report.Result, err error) {
	switch {
	case base.kind != apacheKafka:
		b.stopAll()
	case b.options.earlier != "":
		base = keyedNodes{earlierAuto, backupInterval}
	}
	var bases []report.Values
	if !b.subjectOnly {
		if bases, err = b.keyedRuns(ctx, load, base, &result); err != nil {
			return result, err
		}
	}
	subjects, err := b.keyedRuns(ctx, load, keyedNodes{firnAuto, backupInterval}, &result)
	for i := range subjects {
		block := report.Block{Subject: subjects[i : i+1]}
		if bases != nil {
			block.Base = bases[i : i+1]
		}
		result.Blocks = append(result.Blocks, block)
	}
	return result, err
}

// keyedRuns returns a run for each block, and notes the warm-up in the result.
func (b *bench) keyedRuns(
	ctx context.Context, load keyedLoad, nodes keyedNodes, result *report.Result,
) (runs []report.Values, err error) {
	r, stop, err := b.startKeyed(ctx, nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	topic, err := b.topic(ctx, r, load.partitions, nil)
	if err != nil {
		return nil, err
	}
	if nodes.kind == apacheKafka { // it stays warm for the next row
		stop = func() error { return r.drop(ctx, topic) }
	}
	values := b.events.Values(rand.New(rand.NewPCG(1, keyedRecordBytes)), 10_000, keyedRecordBytes)
	clients, err := replay.NewKeyed(r.addresses(), topic, values)
	if err != nil {
		return nil, err
	}
	defer clients.Close()
	s := b.keyedSide(r, clients, load)
	foreign := slices.Clone(b.foreign) // without that of the warm-up
	warm, err := b.warmUp(ctx, s, report.Messages)
	if err != nil {
		return nil, err
	}
	b.foreign = foreign
	result.WarmUp, result.Unsteady = max(result.WarmUp, float64(warm)/1e9), result.Unsteady || s.unsteady
	rates, err := r.countFromNow(ctx, nodes)
	if err != nil {
		return nil, err
	}
	for range b.options.effort.blocks {
		run, err := b.once(ctx, s)
		if err != nil {
			return nil, err
		}
		runs = append(runs, run.values)
	}
	return runs, rates(runs)
}

// startKeyed returns the shared cluster of Kafka, or starts one of firn on an empty model of Amazon S3.
func (b *bench) startKeyed(ctx context.Context, nodes keyedNodes) (r *running, stop func() error, err error) {
	if nodes.kind == apacheKafka {
		r, err = b.cluster(ctx, apacheKafka, nil)
		return r, func() error { return nil }, err
	}
	members, err := launch.Members(ctx, clusterNodes)
	if err != nil {
		return nil, nil, err
	}
	store, err := b.assist(ctx, launch.Place{CPU: launch.AnyCPU}, assistance{Distant: true})
	if err != nil {
		return nil, nil, err
	}
	b.env = launch.S3Environment()
	defer func() { b.env = nil }()
	r, err = b.clusterOf(ctx, keyedCluster, nodes.kind, members, []string{
		"firn.object.store=" + distantURL(store.says, "history"),
		fmt.Sprint("firn.backup.interval.ms=", nodes.backup.Milliseconds()),
	})
	if err != nil {
		return nil, nil, errors.Join(err, store.stop())
	}
	return r, func() error {
		b.remove(keyedCluster)
		return store.stop()
	}, nil
}

// keyedSide has runs of whole backup intervals, so that each has the same number of pauses and copies.
func (b *bench) keyedSide(r *running, clients *replay.Keyed, load keyedLoad) *side {
	intervals := int64(b.options.effort.openSeconds/backupInterval.Seconds()) + 1
	count := intervals * int64(backupInterval.Seconds()) * int64(load.perSecond)
	return &side{broker: r, open: true, run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		ctx, cancel := context.WithTimeout(ctx, keyedPatience)
		defer cancel()
		defer b.goFirst()()
		onClientCore := append([]int{os.Getpid()}, b.beside...)
		before, err := sampler.Of(onClientCore...)
		if err != nil {
			return 0, nil, err
		}
		began := time.Now()
		delays, err := clients.Run(ctx, count, float64(load.perSecond))
		if err != nil {
			return 0, nil, err
		}
		seconds := time.Since(began).Seconds()
		after, err := sampler.Of(onClientCore...)
		return count * keyedRecordBytes, report.Values{
			report.P50:         milliseconds(delays.Acknowledged.Quantile(0.5)),
			report.P99:         milliseconds(delays.Acknowledged.Quantile(0.99)),
			report.ConsumedP50: milliseconds(delays.Consumed.Quantile(0.5)),
			report.ConsumedP99: milliseconds(delays.Consumed.Quantile(0.99)),
			report.Messages:    float64(count) / seconds,
			report.ClientBusy:  100 * after.Since(before).CPU.Seconds() / seconds,
		}, err
	}}
}

// countFromNow returns a function that gives each run the mean rates of firn's flushes and backup since this call. It
// fails if the backup was not as the row describes it. The counters are not read between runs, which would cost CPU.
func (r *running) countFromNow(ctx context.Context, nodes keyedNodes) (func([]report.Values) error, error) {
	if nodes.kind == apacheKafka {
		return func([]report.Values) error { return nil }, nil
	}
	read := func() (flushes, backedUp float64, err error) {
		if flushes, err = r.metric(ctx, "firn_storage_flush_seconds_count"); err == nil {
			backedUp, err = r.metric(ctx, "firn_backup_bytes_total")
		}
		return flushes, backedUp, err
	}
	flushesBefore, backedUpBefore, err := read()
	began := time.Now()
	return func(runs []report.Values) error {
		seconds := time.Since(began).Seconds()
		flushes, backedUp, err := read()
		if err == nil && (backedUp > 0) != (nodes.backup > 0) {
			err = fmt.Errorf("the backup has uploaded %g bytes with an interval of %v", backedUp, nodes.backup)
		}
		for _, run := range runs {
			run[report.Flushes] = (flushes - flushesBefore) / seconds
			run[report.BackedUp] = (backedUp - backedUpBefore) / 1e6 / seconds
			run.Round()
		}
		return err
	}, err
}
