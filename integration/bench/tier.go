//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// firnTiered is a node with an S3 server as its bucket.
const firnTiered brokerKind = "firn-tiered"

// slowStoreIs says in words what a slowStore is.
const slowStoreIs = "with 30 ms of added latency and 200 MB/s of total bandwidth"

// storeIs is how the object store of a row is started.
type storeIs struct {
	slow           bool    // behind a slowStore
	bytesPerSecond float64 // of that; 0 is slowBytesPerSecond
}

// tier is a node with its bucket.
type tier struct {
	*running
	bucket, data string // the folders of the server and of the node
	server       *launch.Broker
	slow         *assistant // nil: the server is reached right away
	folder       string     // in the bucket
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

// onTier runs a row on a node with a bucket, which have the machine for themselves.
func (b *bench) onTier(
	ctx context.Context, store storeIs, run func(*tier) (report.Result, error),
) (result report.Result, err error) {
	b.stopAll()
	t := &tier{folder: "firn"}
	if t.bucket, err = b.folder("s3"); err != nil {
		return result, err
	}
	if t.data, err = b.folder(string(firnTiered)); err != nil {
		return result, err
	}
	if err = b.startTier(ctx, t, store); err == nil {
		result, err = run(t)
	}
	return result, errors.Join(err, t.close(b), os.RemoveAll(t.bucket), os.RemoveAll(t.data))
}

// startTier starts an S3 server on the client's processor and a node on the broker's. The node has no disk cache, since
// rows read the same again and again, and all but the first time it would come from there.
func (b *bench) startTier(ctx context.Context, t *tier, store storeIs) error {
	if _, err := os.Stat(b.options.versitygw); err != nil {
		return fmt.Errorf("-versitygw: %w; `make versitygw` builds it", err)
	}
	// The processor of this process is inherited.
	server, err := launch.S3{Binary: b.options.versitygw, Dir: t.bucket, CPU: launch.AnyCPU}.Start(ctx)
	if err != nil {
		return err
	}
	t.server, b.beside = server, append(b.beside, server.PID)
	if store.slow {
		place := launch.Place{CPU: launch.AnyCPU}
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
	return nil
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
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.HTTP+path, nil)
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
