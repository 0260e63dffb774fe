//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// firnTiered is a node with an S3 server as its bucket.
const firnTiered brokerKind = "firn-tiered"

func tierRows() []entry {
	row := func(r report.Row, store storeIs, run func(*bench, context.Context, *tier) (report.Result, error)) entry {
		r.Section, r.Class = "Tiered storage", "A"
		return entry{Row: r, run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.onTier(ctx, store, func(t *tier) (report.Result, error) { return run(b, ctx, t) })
		}}
	}
	return []entry{
		row(report.Row{
			Name: "cold-first-byte", Seconds: 60,
			What: "One consumer repeatedly fetches 128 KiB at an unread offset from an S3 server " +
				slowStoreIs + ". The base is one reader of 4 MiB ranges on the broker's core",
			Subject: "fetch", Base: "raw GET", Metrics: []report.Metric{report.P50, report.P99},
		}, storeIs{slow: true, partitions: 1}, (*bench).firstByteRow),
		row(report.Row{
			Name: "cold-slow-replay-16", Seconds: 100,
			What: "One consumer per partition (16) reads remote segments from an S3 server " + slowStoreIs +
				". The base is ten readers of 4 MiB ranges on the broker's core",
			Subject: "replay", Base: "raw GET", Metrics: []report.Metric{report.Rate},
			Goals: []report.Goal{{Metric: report.Rate, Value: 0.9}},
		}, storeIs{slow: true, partitions: 16}, (*bench).coldRow),
	}
}

// slowStoreIs says in words what a slowStore is.
const slowStoreIs = "with 30 ms of added latency and 200 MB/s of total bandwidth"

// storeIs is how the object store of a row is started.
type storeIs struct {
	slow           bool    // behind a slowStore
	bytesPerSecond float64 // of that; 0 is slowBytesPerSecond
	aside          bool    // at the lowest priority: something that shares its processor is timed
	partitions     int     // of a topic that has sunk into it; 0 leaves it empty
}

// tier is a node with its bucket.
type tier struct {
	*running
	*history
	server *launch.Broker
	slow   *assistant // nil: the server is reached right away
	folder string     // in the bucket
}

const tierPartitions = 4

// url names a folder of the server as it is to be reached.
func (t *tier) url(folder string) string {
	server := *t.server
	if t.slow != nil {
		server.Address = t.slow.says
	}
	return launch.S3URL(&server, folder)
}

// history is the folders of a node and its bucket. They outlive a row, since a topic takes long to sink.
type history struct {
	bucket, data string
	cold         replay.Fetch // how to read the topic, once it has sunk
}

func (h *history) remove() error { return errors.Join(os.RemoveAll(h.bucket), os.RemoveAll(h.data)) }

// takeHistory returns what an earlier row has left, if its topic has so many partitions, or else empty folders.
func (b *bench) takeHistory(partitions int) (h *history, err error) {
	if kept, ok := b.histories[b.options.firn]; ok && partitions > 0 {
		delete(b.histories, b.options.firn)
		if kept.cold.Consumers == partitions {
			return kept, nil
		}
		if err := kept.remove(); err != nil {
			return nil, err
		}
	}
	h = &history{}
	if h.bucket, err = b.folder("s3"); err != nil {
		return nil, err
	}
	h.data, err = b.folder(string(firnTiered))
	return h, err
}

// onTier runs a row on a node with a bucket, which have the machine for themselves.
func (b *bench) onTier(
	ctx context.Context, store storeIs, run func(*tier) (report.Result, error),
) (result report.Result, err error) {
	b.stopAll()
	t := &tier{folder: "firn"}
	if t.history, err = b.takeHistory(store.partitions); err != nil {
		return result, err
	}
	if err = b.startTier(ctx, t, store); err == nil {
		result, err = run(t)
	}
	if err = errors.Join(err, t.close(b)); err != nil || store.partitions == 0 {
		return result, errors.Join(err, t.remove())
	}
	b.histories[b.options.firn] = t.history
	return result, nil
}

// startTier starts an S3 server on the client's processor and a node on the broker's. The node has no disk cache, since
// rows read the same again and again, and all but the first time it would come from there.
func (b *bench) startTier(ctx context.Context, t *tier, store storeIs) error {
	if _, err := os.Stat(b.options.versitygw); err != nil {
		return fmt.Errorf("-versitygw: %w; `make versitygw` builds it", err)
	}
	// The processor of this process is inherited.
	server, err := launch.S3{Binary: b.options.versitygw, Dir: t.bucket, CPU: launch.AnyCPU, Idle: store.aside}.Start(ctx)
	if err != nil {
		return err
	}
	t.server, b.beside = server, append(b.beside, server.PID)
	if store.slow {
		place := launch.Place{CPU: launch.AnyCPU, Idle: store.aside}
		work := assistance{Proxy: server.Address, SlowRate: cmp.Or(store.bytesPerSecond, slowBytesPerSecond)}
		if t.slow, err = b.assist(ctx, place, work); err != nil {
			return err
		}
	}
	node := b.firn(firnAuto, t.data, []string{
		"firn.log.flush.policy=os", "firn.object.store=" + t.url(t.folder), "firn.tier.cache.bytes=0",
		retainOften, "remote.log.manager.task.interval.ms=200",
	})
	node.Env = append(launch.S3Environment(), node.Env...)
	started, err := node.Start(ctx)
	if err == nil {
		t.running, err = connect(firnTiered, started)
	}
	if err != nil {
		return err
	}
	b.brokers[firnTiered] = t.running
	if t.cold.Consumers != store.partitions {
		t.cold, err = b.fillCold(ctx, t, store.partitions)
	}
	t.cold.Address = t.Address
	return err
}

// close ends what has been started; the folders stay.
func (t *tier) close(b *bench) (err error) {
	if t.running != nil {
		delete(b.brokers, firnTiered)
		err = t.stop()
	}
	if t.slow != nil {
		err = errors.Join(err, t.slow.stop())
	}
	if t.server != nil {
		t.server.Kill()
	}
	b.beside = nil
	return err
}

const tierSegmentBytes = 64 << 20

// fillCold makes a topic that has sunk but for its active segments, and returns how to read what has.
func (b *bench) fillCold(ctx context.Context, t *tier, partitions int) (replay.Fetch, error) {
	batch, err := b.events.Encode(largeShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		return replay.Fetch{}, err
	}
	topic, err := b.packedTopic(ctx, t, partitions, false, map[string]string{
		"remote.storage.enable": "true", "local.retention.ms": "1", "segment.bytes": fmt.Sprint(tierSegmentBytes),
	})
	if err != nil {
		return replay.Fetch{}, err
	}
	if err := t.fill(ctx, topic, partitions, batch, b.tierBatches(batch, partitions)); err != nil {
		return replay.Fetch{}, err
	}
	sunk, err := t.await(ctx, topic, partitions, func(p view.TierPartition) bool {
		return p.Segments > 0 && p.LocalStart == p.End && p.UploadLagBytes == 0
	})
	if err != nil {
		return replay.Fetch{}, err
	}
	remote := sunk[0].End
	for _, p := range sunk {
		remote = min(remote, p.End)
	}
	return replay.Fetch{
		Address: t.Address, Topic: topic, Consumers: partitions, Batch: batch, Batches: remote / batch.Records,
		MaxBytes: 1 << 20, Patient: true,
	}, t.sync()
}

// tierBatches are so many that each partition has some segments, and all together far more than a cache.
func (b *bench) tierBatches(batch replay.Batch, partitions int) int64 {
	return max(b.options.effort.historyBytes/int64(partitions), 2*tierSegmentBytes) / int64(len(batch.Data))
}

func (b *bench) coldRow(ctx context.Context, t *tier) (report.Result, error) {
	fetch := t.cold
	raw := side{run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		return b.raw(ctx, rawWork{Store: t.url(t.folder), Bytes: bytes, Workers: 10})
	}}
	return b.compare(ctx, comparison{subject: *fetchSide(t.running, fetch), base: &raw, steady: report.Rate})
}

// firstByteRow reads single places, most of which are in no memory.
func (b *bench) firstByteRow(ctx context.Context, t *tier) (report.Result, error) {
	fetch := t.cold
	fetch.MaxBytes, fetch.Random = 128<<10, rand.New(rand.NewPCG(1, 1))
	raw := side{run: func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		return b.raw(ctx, rawWork{Store: t.url(t.folder), Bytes: bytes, Workers: 1})
	}}
	return b.compare(ctx, comparison{subject: *fetchSide(t.running, fetch), base: &raw, steady: report.P50})
}

// await asks for the state of a topic's partitions until all of them are as they should be.
func (t *tier) await(
	ctx context.Context, topic string, partitions int, holds func(view.TierPartition) bool,
) (found []view.TierPartition, err error) {
	const pause = 40 * time.Millisecond // each request takes CPU time from the broker and from the S3 server
	err = every(ctx, pause, 5*time.Minute, func(ctx context.Context) error {
		var status view.TierStatus
		if err := t.get(ctx, view.PathTier, &status); err != nil {
			return err
		}
		found = nil
		for _, p := range status.Partitions {
			if p.Topic == topic && holds(p) {
				found = append(found, p)
			}
		}
		if len(found) < partitions {
			return fmt.Errorf("%d of %d partitions of %s are in the bucket", len(found), partitions, topic)
		}
		return nil
	})
	return found, err
}

// get decodes what firn answers at a path.
func (r *running) get(ctx context.Context, path string, answer any) error {
	return r.call(ctx, http.MethodGet, path, answer)
}

func (r *running) call(ctx context.Context, method, path string, answer any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+r.HTTP+path, nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is answered with %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}
