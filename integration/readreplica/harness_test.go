//go:build integration

package readreplica

import (
	"flag"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// world has a source, read replicas and one bucket, on a network in memory.
type world struct {
	*testbed.World
	bucket *objectstore.Memory
	source *host
	// seen is the bucket of the source as replicas see it. It would accept writes, which fail the test.
	seen     *objectstoretest.Faulty
	requests atomic.Int64
}

type host struct {
	*testbed.Host
	world *world
}

const sourceURL = "s3://source"

var defaultTimers = flag.Bool("default-timers", false, "do not shorten the intervals of background work")

func run(t *testing.T, body func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: testbed.NewWorld(t), bucket: objectstore.NewMemory()}
		w.DefaultTimers = *defaultTimers
		w.seen = objectstoretest.NewFaulty(w.bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
			w.requests.Add(1)
			if op := call.Operation; op != objectstore.OpGet && op != objectstore.OpList && op != objectstore.OpStat {
				t.Errorf("a replica has sent its source's store the request %v", call)
			}
		})
		w.source = w.newSource("source", w.bucket).start()
		body(w)
		w.ExpectHealthy()
	})
}

func (w *world) newSource(name string, bucket objectstore.Bucket) *host {
	h := w.newHost(name, bucket, "firn.object.store="+sourceURL)
	if !w.DefaultTimers {
		h.Settings = append(h.Settings, "log.cleaner.backoff.ms=1000")
	}
	return h
}

// newNeighbour returns a node of another cluster in the source's object store.
func (w *world) newNeighbour(name string) *host {
	h := w.newSource(name, w.bucket)
	h.Settings = append(h.Settings, "firn.tier.other.clusters="+w.source.Image().ClusterID.Hex())
	return h
}

func (w *world) newHost(name string, own objectstore.Bucket, settings ...string) *host {
	h := &host{w.NewHost(name, own, settings...), w}
	h.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return w.seen } }
	return h
}

// replica starts a single node that attaches the source at startup.
func (w *world) replica(settings ...string) *host {
	settings = append([]string{"firn.attach=" + sourceURL}, settings...)
	return w.newHost(fmt.Sprint("replica", len(w.Hosts)), objectstore.NewMemory(), settings...).start()
}

// member returns a node of a replica cluster whose only voter is node 1.
func (w *world) member(id int) *host {
	name := fmt.Sprint("r", id)
	h := w.newHost(name, objectstore.NewMemory(), fmt.Sprint("node.id=", id), "controller.quorum.voters=1@r1:9093",
		"controller.listener.names=CONTROLLER", "process.roles=broker", "firn.attach="+sourceURL,
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT")
	if id == 1 {
		h.Settings = append(h.Settings, "process.roles=broker,controller", "listeners=PLAINTEXT://r1:9092,CONTROLLER://r1:9093")
	}
	return h
}

func (h *host) start() *host {
	h.Helper()
	h.Start()
	return h
}

func (h *host) restore(cluster kafka.UUID) *host {
	h.Helper()
	h.Restore(cluster)
	return h
}

// runWithBothRestores runs a test in which the restore of the source leaves a gap, and one in which it reuses offsets.
func runWithBothRestores(t *testing.T, body func(w *world, options firn.RestoreOptions)) {
	for name, reuse := range map[string]bool{"with a gap": false, "with reused offsets": true} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				body(w, firn.RestoreOptions{Cluster: w.source.Image().ClusterID, ReuseOffsets: reuse})
			})
		})
	}
}

// restoreSource replaces the stopped source, and returns the offset of the next record of orders.
func (w *world) restoreSource(options firn.RestoreOptions) int64 {
	w.Helper()
	w.source = w.newSource("restored", w.bucket)
	w.source.RestoreWith(options)
	tier := w.source.partition().Tier
	w.Equal("there is a gap", tier.Ceiling > tier.End, !options.ReuseOffsets)
	return max(tier.End, tier.Ceiling)
}

func (h *host) attachments() attach.Client { return h.Inspect().Attachments() }

func (h *host) status() attach.Status {
	h.Helper()
	all, err := h.attachments().Status(h.Ctx())
	h.Must(err)
	h.Equal("attachments", len(all), 1)
	return all[0]
}

// create creates a topic. Only firn.remote.roll.ms makes its records reach the bucket within a test.
func (h *host) create(topic string, partitions int32, settings ...string) {
	h.Helper()
	tiered := fmt.Sprint("remote.storage.enable=", h == h.world.source)
	h.Create(topic, partitions, append([]string{"firn.remote.roll.ms=1000", tiered}, settings...)...)
}

// orders creates a topic at the source and uploads a segment for each text.
func (w *world) orders(segments ...string) {
	w.Helper()
	w.source.create("orders", 1)
	w.upload(segments...)
}

func (w *world) upload(segments ...string) {
	w.Helper()
	for _, words := range segments {
		w.source.Write("orders", 0, words)
		settle()
	}
}

func (h *host) partition() *image.Partition {
	p, _ := h.Image().Partition(kafka.TopicPartition{Topic: "orders"})
	return p
}

// settle lets records reach the bucket, a checkpoint and the replicas.
func settle() {
	time.Sleep(7 * time.Second)
	if *defaultTimers {
		time.Sleep(2 * time.Minute)
	}
}

// keys lists the objects whose keys contain a text.
func (w *world) keys(part string) []string {
	return w.Keys(w.bucket, strings.Contains, part)
}

func (w *world) get(key string) []byte {
	object, err := w.bucket.Stat(w.Ctx(), key)
	data := make([]byte, object.Size)
	_, getErr := w.bucket.Get(w.Ctx(), key, 0, data)
	w.Must(err, getErr)
	return data
}

// withhold takes objects out of the bucket for a while.
func (w *world) withhold(keys ...string) (putBack func()) {
	objects := map[string][]byte{}
	for _, key := range keys {
		objects[key] = w.get(key)
	}
	w.Must(w.bucket.Delete(w.Ctx(), keys...))
	return func() {
		for key, data := range objects {
			_, err := w.bucket.PutIfAbsent(w.Ctx(), key, data)
			w.Must(err)
		}
	}
}

// keepFirstSegment deletes a topic's later segments, and the backup, from which a restore would recover their records.
func (w *world) keepFirstSegment(topic kafka.TopicID) {
	w.withhold(append(w.keys(topic.Hex())[1:], w.keys("/backup/")...)...)
}

func reject(part string) objectstoretest.Rule {
	return objectstoretest.Rule{When: objectstoretest.KeyContains(part), Then: objectstoretest.Refuse()}
}

// rejectCheckpoints fails their writes only. A source that cannot list them cannot check its ownership, and uploads
// nothing.
func rejectCheckpoints() (rules []objectstoretest.Rule) {
	for _, operation := range []objectstore.Operation{objectstore.OpPut, objectstore.OpPutIfAbsent} {
		when := objectstoretest.And(objectstoretest.On(operation), objectstoretest.KeyContains("/meta/"))
		rules = append(rules, objectstoretest.Rule{When: when, Then: objectstoretest.Refuse()})
	}
	return rules
}
