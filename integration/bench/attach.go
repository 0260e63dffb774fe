//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"sync/atomic"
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
	type rowOf func(*bench, context.Context, *tier) (report.Result, error)
	row := func(r report.Row, goal report.Goal, store storeIs, run rowOf) entry {
		r.Section, r.Class, r.Subject, r.ByName = "Tiered storage", "A", "read replica", true
		r.Metrics, r.Goals = append([]report.Metric{goal.Metric}, r.Metrics...), []report.Goal{goal}
		return entry{Row: r, run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.onTier(ctx, store, func(t *tier) (report.Result, error) {
				defer b.remove(firnAttached)
				return run(b, ctx, t)
			})
		}}
	}
	atMost := func(metric report.Metric, value float64) report.Goal {
		return report.Goal{Metric: metric, Absolute: true, AtMost: true, Value: value}
	}
	return []entry{
		row(report.Row{
			Name: "attach-start", Seconds: 60,
			What: "A read replica starts on an empty directory, attaches 1,000 partitions from an S3 server and serves a record",
		}, atMost(report.FirstRecord, 2000), storeIs{}, (*bench).attachStartRow),
		row(report.Row{
			Name: "attach-replay", Seconds: 120, Base: "source", Metrics: []report.Metric{report.CPUPerGB},
			What: "Four consumers read the same remote segments through a read replica and through its source",
		}, report.Goal{Metric: report.Rate, Value: 0.9}, storeIs{partitions: tierPartitions}, (*bench).attachReplayRow),
		row(report.Row{
			Name: "attach-idle", Seconds: 90,
			What: "The requests to an S3 server in one minute, of a read replica with 1,000 partitions that do not change",
		}, atMost(report.IdleRequests, 10), storeIs{}, (*bench).attachIdleRow),
	}
}

// startReplica starts a read replica on an empty directory, and returns once it has served the first batch of a fetch.
func (b *bench) startReplica(ctx context.Context, url string, fetch replay.Fetch) (*running, error) {
	dir, err := b.folder(string(firnAttached))
	if err != nil {
		return nil, err
	}
	node := b.firn(firnAuto, dir, []string{"firn.attach=" + url, "firn.tier.cache.bytes=0"})
	node.Env = append(launch.S3Environment(), node.Env...)
	started, err := node.Start(ctx)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	replica, err := connect(firnAttached, started)
	if err != nil {
		return nil, err
	}
	b.brokers[firnAttached] = replica
	fetch.Address, fetch.Bytes = replica.Address, 1
	return replica, every(ctx, 20*time.Millisecond, time.Minute, func(ctx context.Context) error {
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
			_, err := b.startReplica(ctx, t.url(t.folder), fetch)
			return 0, report.Values{report.FirstRecord: milliseconds(time.Since(started))}, err
		},
		after: func(context.Context) error {
			b.remove(firnAttached)
			return nil
		},
	}})
}

func (b *bench) attachReplayRow(ctx context.Context, t *tier) (report.Result, error) {
	fetch, last := t.cold, t.cold
	last.First = last.Batches - 1
	replica, err := b.startReplica(ctx, t.url(t.folder), last)
	if err != nil {
		return report.Result{}, err
	}
	fetch.Address = replica.Address
	subject, base := fetchSide(replica, fetch), fetchSide(t.running, t.cold)
	base.bytes = fetch.Batches * int64(fetch.Consumers*len(fetch.Batch.Data)) // a shorter run would be read from memory
	subject.bytes = base.bytes
	return b.compare(ctx, comparison{subject: *subject, base: base})
}

func (b *bench) attachIdleRow(ctx context.Context, t *tier) (result report.Result, err error) {
	fetch, err := b.fillWide(ctx, t)
	if err != nil {
		return result, err
	}
	var requests atomic.Int64
	counter := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		requests.Add(1)
		r.Out.URL.Scheme, r.Out.URL.Host = "http", t.server.Address
	}})
	defer counter.Close()
	url := launch.S3URL(&launch.Broker{Address: counter.Listener.Addr().String()}, t.folder)
	if _, err := b.startReplica(ctx, url, fetch); err != nil {
		return result, err
	}
	err = every(ctx, time.Second, time.Minute, func(context.Context) error {
		if count := requests.Swap(0); count > 0 {
			return fmt.Errorf("the replica has not become idle: %d requests in a second", count)
		}
		return nil
	})
	if err != nil {
		return result, err
	}
	minute, err := b.once(ctx, &side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		err := pause(ctx, time.Minute)
		return 0, report.Values{report.IdleRequests: float64(requests.Load())}, err
	}})
	return report.Result{Blocks: []report.Block{{Subject: []report.Values{minute.values}}}}, err
}
