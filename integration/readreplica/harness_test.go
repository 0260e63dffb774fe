package readreplica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
)

// world has a source, read replicas and one bucket, on a network in memory.
type world struct {
	*testing.T
	network *network.Memory
	bucket  *objectstore.Memory
	hosts   []*host
	source  *host
	// seen is the bucket of the source as replicas see it. It would accept writes, which fail the test.
	seen     *objectstore.Faulty
	requests atomic.Int64
}

type host struct {
	*world
	name     string
	settings []string
	disks    *machine.Disks
	own      *objectstore.Faulty // its object store
	node     *firn.Node
}

const sourceURL = "s3://source"

func run(t *testing.T, body func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, network: network.NewMemory(), bucket: objectstore.NewMemory()}
		w.seen = objectstore.NewFaulty(w.bucket, func(call objectstore.Call, _ objectstore.Fault) {
			w.requests.Add(1)
			if op := call.Operation; op != objectstore.OpGet && op != objectstore.OpList && op != objectstore.OpStat {
				t.Errorf("a replica has sent its source's store the request %v", call)
			}
		})
		t.Cleanup(func() {
			var stopping sync.WaitGroup
			for _, h := range w.hosts {
				stopping.Go(h.stop)
			}
			stopping.Wait()
		})
		w.source = w.newSource("source", w.bucket).start()
		body(w)
	})
}

func (w *world) newSource(name string, bucket objectstore.Bucket) *host {
	return w.newHost(name, bucket, "firn.object.store="+sourceURL, "log.cleaner.backoff.ms=1000")
}

func (w *world) newHost(name string, own objectstore.Bucket, settings ...string) *host {
	h := &host{world: w, name: name, settings: settings, disks: machine.NewDisks(), own: objectstore.NewFaulty(own, nil)}
	w.network.Delay(name, "client", time.Millisecond)
	for _, other := range w.hosts {
		w.network.Delay(name, other.name, time.Millisecond)
	}
	w.hosts = append(w.hosts, h)
	return h
}

// replica starts a single node that attaches the source at startup.
func (w *world) replica(settings ...string) *host {
	settings = append([]string{"firn.attach=" + sourceURL}, settings...)
	return w.newHost(fmt.Sprint("replica", len(w.hosts)), objectstore.NewMemory(), settings...).start()
}

// member returns a node of a replica cluster whose only voter is node 1.
func (w *world) member(id int) *host {
	name := fmt.Sprint("r", id)
	h := w.newHost(name, objectstore.NewMemory(), fmt.Sprint("node.id=", id), "controller.quorum.voters=1@r1:9093",
		"controller.listener.names=CONTROLLER", "process.roles=broker", "firn.attach="+sourceURL,
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
	if id == 1 {
		h.settings = append(h.settings, "process.roles=broker,controller", "listeners=PLAINTEXT://r1:9092,CONTROLLER://r1:9093")
	}
	return h
}

func (h *host) setup() (firn.Config, firn.Dependencies) {
	config, err := firn.LoadConfig(firn.Sources{Set: append([]string{
		"listeners=PLAINTEXT://" + h.name + ":9092", "firn.http.listener=" + h.name + ":9644", "firn.http.write=true",
		"firn.data.dir=" + machine.DataDir, "firn.log.dirs.reserve.bytes=65536", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0", "firn.attach.poll.ms=1000",
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000", "firn.tier.gc.grace.ms=30000",
		"firn.tier.checkpoint.interval.ms=1000", "firn.tier.merge.bytes=0",
	}, h.settings...)})
	h.must(err)
	return config, firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(h.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("host", h.name),
		FS:     h.disks.Files, PebbleFS: h.disks.Metadata(), Network: h.network.Host(h.name), Bucket: h.own,
		Sources: func(string) objectstore.Bucket { return h.seen },
	}
}

func (h *host) start() *host {
	h.Helper()
	config, dependencies := h.setup()
	var err error
	h.node, err = firn.Start(h.ctx(), config, dependencies)
	h.must(err)
	return h
}

func (h *host) restore(cluster kafka.UUID) *host {
	h.Helper()
	config, dependencies := h.setup()
	report, err := firn.Restore(h.ctx(), config, dependencies, firn.RestoreOptions{Cluster: cluster})
	h.must(err)
	h.equal("groups that were not restored", len(report.NotCommitted), 0)
	return h.start()
}

func (h *host) stop() {
	if h.node != nil {
		_ = h.node.Stop(context.Background()) // it may have lost its controller
		h.node = nil
	}
}

// newEpoch restarts a single node without a clean shutdown.
func (h *host) newEpoch() {
	left := h.disks.Clone(machine.LoseNothing, rand.New(rand.NewPCG(1, 2)))
	h.stop()
	h.disks = left
	h.start()
}

func (h *host) image() *image.Image        { return node.Inspect(h.node).Image() }
func (h *host) attachments() attach.Client { return node.Inspect(h.node).Attachments() }

func (h *host) status() attach.Status {
	h.Helper()
	all, err := h.attachments().Status(h.ctx())
	h.must(err)
	h.equal("attachments", len(all), 1)
	return all[0]
}

func (w *world) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	w.Cleanup(cancel)
	return ctx
}

func (w *world) must(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatal(err)
	}
}

// equal compares the printed forms of two values.
func (w *world) equal(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (w *world) rejected(err, code error, text string) {
	w.Helper()
	if !errors.Is(err, code) || !strings.Contains(err.Error(), text) {
		w.Errorf("got %v, want %v with %q", err, code, text)
	}
}

// settle lets records reach the bucket, a checkpoint and the replicas.
func settle() { time.Sleep(7 * time.Second) }

// keys lists the objects whose keys contain a text.
func (w *world) keys(part string) (keys []string) {
	w.must(w.bucket.List(w.ctx(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.Contains(object.Key, part) {
			keys = append(keys, object.Key)
		}
		return nil
	}))
	return keys
}

func (w *world) get(key string) []byte {
	object, err := w.bucket.Stat(w.ctx(), key)
	data := make([]byte, object.Size)
	_, getErr := w.bucket.Get(w.ctx(), key, 0, data)
	w.must(err, getErr)
	return data
}

// withhold takes objects out of the bucket for a while.
func (w *world) withhold(keys ...string) (putBack func()) {
	objects := map[string][]byte{}
	for _, key := range keys {
		objects[key] = w.get(key)
	}
	w.must(w.bucket.Delete(w.ctx(), keys...))
	return func() {
		for key, data := range objects {
			_, err := w.bucket.PutIfAbsent(w.ctx(), key, data)
			w.must(err)
		}
	}
}

func refuse(part string) objectstore.Rule {
	return objectstore.Rule{When: objectstore.KeyContains(part), Then: objectstore.Refuse()}
}
