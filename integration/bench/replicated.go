//go:build linux

package main

import (
	"context"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// replicatedPartitions has each node lead two, and follow four.
const replicatedPartitions = 2 * clusterNodes

func replicatedRows() []entry {
	row := func(name, what string, on sideOn) entry {
		speed := 1.2
		if name == "1MiB" {
			speed = 2
		}
		return entry{
			Row: report.Row{
				Name: "replicated-" + name, Section: "Three replicas", Class: report.ClassBToA, What: what, Subject: "firn",
				Base: "Kafka",
				Metrics: []report.Metric{
					report.Rate, report.CPUPerGB, report.P50, report.P99, report.Max, report.Busy, report.Resident,
					report.Switches, report.Calls,
				},
				Goals: []report.Goal{
					{Metric: report.Rate, Value: speed}, {Metric: report.P99, AtMost: true, Value: 0.7},
					{Metric: report.Max, Absolute: true, AtMost: true, EachRun: true, Value: 1000},
					{Metric: report.CPUPerGB, AtMost: true, Value: 0.5},
				},
				ByName: true, Seconds: 300,
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.clusterRow(ctx, on) },
		}
	}
	var entries []entry
	for _, requestBytes := range []int{16 << 10, 128 << 10, 1 << 20} {
		load := produceLoad{
			shape:      replay.Shape{RecordBytes: 1 << 10, RequestBytes: requestBytes},
			partitions: replicatedPartitions, acks: replay.AcksAll, connections: replicatedPartitions, inFlight: 4,
		}
		entries = append(entries, row(sizeName(requestBytes), load.what(),
			func(_ context.Context, b *bench, r *running) (*side, error) {
				batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
				return b.produceOn(r, load, batch), err
			}))
	}
	return entries
}

// sideOn is a workload on a cluster.
type sideOn func(ctx context.Context, b *bench, r *running) (*side, error)

// clusterRow compares three nodes of firn, with its default policy, with three of Kafka.
func (b *bench) clusterRow(ctx context.Context, on sideOn) (report.Result, error) {
	var sides []*side
	for _, kind := range []brokerKind{b.rival(firnAuto), firnAuto} {
		r, err := b.cluster(ctx, kind, nil)
		if err != nil {
			return report.Result{}, err
		}
		s, err := on(ctx, b, r)
		if err != nil {
			return report.Result{}, err
		}
		sides = append(sides, s)
	}
	return b.compare(ctx, comparison{base: sides[0], subject: *sides[1], steady: report.Rate})
}
