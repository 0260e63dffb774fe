//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/bench/report"
)

// backfillScene has the broker export a topic's history to a new table in each run.
func (b *bench) backfillScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	values, _ := b.exportValues(0)
	f := &backfill{running: r, bench: b}
	defer func() { b.exporter = 0 }()
	f.topic, err = b.uploaded(ctx, r, exportLoad{partitions: 4, days: 1}, slices.Repeat(values, 3))
	if err != nil {
		return report.Result{}, err
	}
	return measure(r, heavy{start: f.start, progress: f.progress, stop: f.stop})
}

type backfill struct {
	*running
	bench *bench
	topic string
}

func (f *backfill) table() string { return filepath.Join(f.Dir, "data/bucket/lake/bench/backfill") }

// set takes names and values of topic settings.
func (f *backfill) set(ctx context.Context, pairs ...string) error {
	var changes []kadm.AlterConfig
	for pair := range slices.Chunk(pairs, 2) {
		changes = append(changes, kadm.AlterConfig{Name: pair[0], Value: &pair[1]})
	}
	altered, err := f.admin.AlterTopicConfigs(ctx, changes, f.topic)
	if err == nil && altered[0].Err != nil {
		return errors.New(altered[0].ErrMessage)
	}
	return err
}

// writing fails unless the table has a claim, which a run holds from its plan to its commit.
func (f *backfill) writing(context.Context) error {
	_, err := os.Stat(filepath.Join(f.table(), "_firn/running.json"))
	return err
}

func (f *backfill) start(ctx context.Context, _ int64) error {
	if err := f.set(ctx, "firn.export.table", "bench.backfill", "firn.export.schema", "infer"); err != nil {
		return err
	}
	err := eventually(ctx, time.Minute, f.writing)
	f.bench.exporter = f.Child()
	return err
}

// progress counts the bytes that the export process has read.
func (f *backfill) progress(ctx context.Context) (p progress, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", f.bench.exporter))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d", &p.bytes)
	}
	p.over = f.writing(ctx) != nil
	return p, err
}

func (f *backfill) stop(ctx context.Context) error {
	f.bench.exporter = 0
	if err := f.set(ctx, "firn.export.table", ""); err != nil {
		return err
	}
	return eventually(ctx, time.Minute, func(context.Context) error {
		if f.Child() != 0 {
			return errors.New("the export process is still running")
		}
		return os.RemoveAll(f.table())
	})
}
