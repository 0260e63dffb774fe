//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// firnAttached is a read replica of firnTiered.
const firnAttached brokerKind = "firn-attached"

const attachedPartitions = 1000

func attachRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "attach-start", Section: "Tiered storage", Class: "A", Subject: "read replica", ByName: true, Seconds: 60,
			What: "A read replica starts on an empty directory, attaches 1,000 partitions from an S3 server and serves " +
				"a record",
			Metrics: []report.Metric{report.FirstRecord},
			Goals:   []report.Goal{{Metric: report.FirstRecord, Absolute: true, AtMost: true, Value: 2000}},
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.onTier(ctx, storeIs{}, func(t *tier) (report.Result, error) {
				defer b.remove(firnAttached)
				return b.attachStartRow(ctx, t)
			})
		},
	}}
}

// startReplica starts a read replica on an empty directory, and returns once it has served the first batch of a fetch.
func (b *bench) startReplica(ctx context.Context, url string, fetch replay.Fetch) error {
	dir, err := b.folder(string(firnAttached))
	if err != nil {
		return err
	}
	node := b.firn(firnAuto, dir, []string{"firn.attach=" + url, "firn.tier.cache.bytes=0"})
	node.Env = append(launch.S3Environment(), node.Env...)
	started, err := node.Start(ctx)
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	replica, err := connect(firnAttached, started)
	if err != nil {
		return err
	}
	b.brokers[firnAttached] = replica
	fetch.Address, fetch.Bytes = replica.Address, 1
	return every(ctx, 20*time.Millisecond, time.Minute, func(ctx context.Context) error {
		_, err := fetch.Run(ctx)
		return err
	})
}

// fillWide uploads one record for each of attachedPartitions. It stops the source, which writes a last checkpoint.
func (b *bench) fillWide(ctx context.Context, t *tier) (fetch replay.Fetch, err error) {
	fetch = replay.Fetch{Consumers: 1, Batches: 1, MaxBytes: 1 << 20, Patient: true}
	if fetch.Batch, err = b.oneRecord(); err != nil {
		return fetch, err
	}
	fetch.Topic, err = b.topic(ctx, t.running, attachedPartitions, map[string]string{"firn.remote.roll.ms": "1000"})
	if err == nil {
		err = replay.ProduceAll(ctx, t.Address, []string{fetch.Topic}, attachedPartitions, fetch.Batch.Data)
	}
	if err == nil {
		_, err = t.await(ctx, fetch.Topic, attachedPartitions, func(p view.TierPartition) bool { return p.Segments > 0 })
	}
	err = errors.Join(err, t.stop())
	delete(b.brokers, firnTiered)
	t.running = nil
	return fetch, err
}

func (b *bench) attachStartRow(ctx context.Context, t *tier) (report.Result, error) {
	fetch, err := b.fillWide(ctx, t)
	if err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{subject: side{
		run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			started := time.Now()
			err := b.startReplica(ctx, t.url(t.folder), fetch)
			return 0, report.Values{report.FirstRecord: milliseconds(time.Since(started))}, err
		},
		after: func(context.Context) error {
			b.remove(firnAttached)
			return nil
		},
	}})
}
