//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/crowd"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

const scaleSection = "Large clusters"

// scaleRuns bounds the runs of a row that has much to make for each.
const scaleRuns = 2

func scaleRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "scale-start", Section: scaleSection, Class: "A", Subject: "100,000 topics", Base: "one topic",
			What: "Startup of a combined controller and broker with the metadata of 100,000 partitions, each with three " +
				"replicas and ten remote segments. The partitions are simulated: they belong to 100 registered brokers that do " +
				"not run, and the segments have no objects. The node has one log; `start-10000` shows the cost of more",
			Metrics: []report.Metric{report.StartTime, report.StartCPU, report.Resident}, ByName: true, Seconds: 80,
		},
		run: crowdedStarts,
	}, moveRow()}
}

func crowdedStarts(ctx context.Context, b *bench) (report.Result, error) {
	b.stopAll()
	const segments = 10
	var result report.Result
	partitions := int(100_000 * b.options.effort.scale)
	one, err := b.startsIn(ctx, crowd.Shape{Topics: 1, PartitionsOfTopic: partitions, SegmentsOfPartition: segments})
	if err != nil {
		return result, err
	}
	many, err := b.startsIn(ctx, crowd.Shape{Topics: partitions, PartitionsOfTopic: 1, SegmentsOfPartition: segments})
	for i := range many {
		result.Blocks = append(result.Blocks, report.Block{Base: one[i : i+1], Subject: many[i : i+1]})
	}
	return result, err
}

// startsIn makes a node that knows of a crowd, and starts it several times.
func (b *bench) startsIn(ctx context.Context, shape crowd.Shape) (all []report.Values, err error) {
	dir, err := b.folder("crowd")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c := beginning{partitions: 1, settings: []string{storeIn(dir), "broker.session.timeout.ms=3600000"}}
	topics, err := b.prepare(ctx, firnOS, dir, c)
	if err == nil {
		err = addCrowd(ctx, dir, shape)
	}
	if err != nil {
		return nil, err
	}
	c.killed = true // a stop in order would wait for the crowd to take over
	for range b.options.effort.startRepeats {
		values, err := b.oneStart(ctx, firnOS, dir, c, topics)
		if err != nil {
			return nil, err
		}
		all = append(all, values)
	}
	return all, nil
}

// storeIn is the setting for a folder as the object store.
func storeIn(dir string) string { return "firn.object.store=file://" + filepath.Join(dir, "bucket") }

// addCrowd writes to the metadata of a node that is stopped.
func addCrowd(ctx context.Context, dir string, shape crowd.Shape) (err error) {
	config, err := firn.LoadConfig(firn.Sources{DataDir: filepath.Join(dir, "data")})
	if err != nil {
		return err
	}
	options := node.BaseOptions(config, firn.Dependencies{})
	parts := lifecycle.New(options.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	metadata, err := base.OpenMetadata(ctx, parts, options)
	if err != nil {
		return fmt.Errorf("open the metadata: %w", err)
	}
	if err := crowd.Register(ctx, metadata.Meta); err != nil {
		return err
	}
	return shape.Fill(ctx, metadata.Meta)
}
