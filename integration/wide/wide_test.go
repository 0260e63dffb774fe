//go:build integration

package wide

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

var (
	partitions = flag.Int("partitions", 192, "the number of partitions of the topic")
	distant    = flag.Bool("distant", false, "measure on the model of Amazon S3, instead of with a fixed delay")
)

const (
	topic     = "wide"
	sourceURL = "s3://source"
)

// world has a bucket, which its nodes reach as if they had opened it by its URL.
type world struct {
	*testbed.World
	bucket *objectstoretest.Faulty
	first  time.Time // the timestamp of the first records

	mu       sync.Mutex                            // guards requests
	requests map[objectstore.Operation][]time.Time // for segments
}

func run(t *testing.T, body func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: testbed.NewWorld(t), first: time.Now().Truncate(time.Second)}
		w.bucket = objectstoretest.NewFaulty(objectstore.NewMemory(), w.note)
		body(w)
	})
}

func (w *world) note(call objectstoretest.Call, _ objectstoretest.Fault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, err := segment.ParseKey(call.Key); err == nil && w.requests != nil {
		w.requests[call.Operation] = append(w.requests[call.Operation], time.Now())
	}
}

func (w *world) resetRequests() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests = map[objectstore.Operation][]time.Time{}
}

// measure runs something on a slow store, and requires that it sent a request for a segment of each partition, many of
// them within one round trip.
func (w *world) measure(what string, operation objectstore.Operation, atOnce int, do func()) {
	w.Helper()
	fault := objectstoretest.Delay(objectstoretest.DistantRoundTrip)
	if *distant {
		fault = objectstoretest.At(objectstoretest.NewDistant(1))
	}
	w.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: fault})
	defer w.bucket.SetRules()
	w.resetRequests()
	begun := time.Now()
	do()
	w.mu.Lock()
	defer w.mu.Unlock()
	sent, most, oldest := w.requests[operation], 0, 0
	for i := range sent {
		for sent[i].Sub(sent[oldest]) >= objectstoretest.DistantRoundTrip {
			oldest++
		}
		most = max(most, i-oldest+1)
	}
	if len(sent) < *partitions {
		w.Fatalf("%s: only %d requests", what, len(sent))
	}
	w.Logf("%s of %d partitions: %v, with %d requests within %v, up to %d in a round trip", what, *partitions,
		time.Since(begun), len(sent), sent[len(sent)-1].Sub(sent[0]), most)
	if most < atOnce {
		w.Errorf("%s: want %d requests in a round trip", what, atOnce)
	}
}

// await is Eventually with a resolution that suits a measurement.
func (w *world) await(what string, holds func() bool) {
	w.Helper()
	for begun := time.Now(); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Since(begun) > 2*time.Minute {
			w.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (w *world) newSource(name string, settings ...string) *testbed.Host {
	h := w.NewHost(name, w.bucket, append(settings, "firn.object.store="+sourceURL)...)
	h.Equip = func(d *firn.Dependencies) { d.Bucket = machine.AsOpened(h.Bucket) }
	return h
}

func create(h *testbed.Host) {
	h.Create(topic, int32(*partitions), "remote.storage.enable=true", "firn.remote.roll.ms=1000", "local.retention.ms=1")
}

// upload appends two records to each partition, a second apart by their timestamps, and waits until only the bucket has
// them.
func (w *world) upload(h *testbed.Host) {
	var batch []*kgo.Record
	for i := range 2 * *partitions {
		batch = append(batch, &kgo.Record{
			Topic: topic, Partition: int32(i / 2), Timestamp: w.first.Add(time.Duration(i%2) * time.Second),
		})
	}
	client := h.Client()
	defer client.Close()
	_, _, err := client.ProducerID(w.Ctx()) // it would hold a lock while it waits for one, which stops fake time
	w.Must(err)
	w.Must(client.ProduceSync(w.Ctx(), batch...).FirstErr())
	w.await("the records are cold", func() bool {
		cold := slices.DeleteFunc(h.Inspect().Replicas(), func(r node.Replica) bool { return r.LocalStart != 2 })
		return len(cold) == *partitions
	})
}

// The code is that of `firn group seek` and `firn consume`.
func TestSeekingAWideColdTopicToATime(t *testing.T) {
	run(t, func(w *world) {
		h := w.newSource("source")
		h.Start()
		create(h)
		w.upload(h)
		to, err := records.ParseOffsetRange(fmt.Sprint("@", w.first.UnixMilli()+1), time.Now())
		w.Must(err)
		w.measure("seek", objectstore.OpGet, 48, func() {
			listed, err := records.ListBounds(w.Ctx(), h.Client(), to, kgo.ReadUncommitted(), []string{topic})
			w.Must(err)
			for i := range int32(*partitions) {
				bounds, err := listed.Of(t.Context(), topic, i)
				w.Must(err)
				w.Equal("offset", to.Resolve(bounds).Start, 1)
			}
		})
	})
}

func TestABrokerWithAnEmptyDiskTakesOverAWideTopic(t *testing.T) {
	run(t, func(w *world) {
		var hosts []*testbed.Host
		for id := 1; id <= 2; id++ {
			hosts = append(hosts, w.newSource(fmt.Sprint("n", id), fmt.Sprint("node.id=", id), "process.roles=broker",
				"controller.quorum.voters=1@n1:9093", "controller.listener.names=CONTROLLER", "default.replication.factor=2",
				"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "min.insync.replicas=1"))
		}
		first, second := hosts[0], hosts[1]
		first.Settings = append(first.Settings, "process.roles=broker,controller",
			"listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093")
		testbed.OnAll(hosts, (*testbed.Host).Start)
		create(first)
		w.upload(first)
		every := func(holds func(*image.Partition) bool) func() bool {
			return func() bool {
				found, _ := first.Image().Topic(topic)
				return !slices.ContainsFunc(found.Partitions, func(p *image.Partition) bool { return !holds(p) })
			}
		}
		w.resetRequests()
		stopped := time.Now()
		second.Stop()
		w.await("the first broker is alone", every(func(p *image.Partition) bool { return len(p.ISR) == 1 }))
		w.Logf("new leader: %v", time.Since(stopped))
		w.mu.Lock()
		reads := len(w.requests[objectstore.OpGet])
		w.mu.Unlock()
		w.Equal("reads of a new leader that has its logs", reads, 0)
		second.Disks = machine.NewDisks()
		w.measure("new replica", objectstore.OpGet, 32, func() {
			second.Start()
			w.await("the second broker is in sync", every(func(p *image.Partition) bool { return len(p.ISR) == 2 }))
		})
	})
}

func TestAReadReplicaFollowsAWideTopic(t *testing.T) {
	run(t, func(w *world) {
		source := w.newSource("source")
		source.Start()
		create(source)
		time.Sleep(5 * time.Second)
		// The last checkpoint has no segments, so the replica must find them itself.
		var rules []objectstoretest.Rule
		for _, operation := range []objectstore.Operation{objectstore.OpPut, objectstore.OpPutIfAbsent} {
			when := objectstoretest.And(objectstoretest.On(operation), objectstoretest.KeyContains("/meta/"))
			rules = append(rules, objectstoretest.Rule{When: when, Then: objectstoretest.Refuse()})
		}
		source.Bucket.SetRules(rules...)
		w.upload(source)
		source.Crash(machine.LoseNothing)

		replica := w.NewHost("replica", objectstore.NewMemory(), "firn.attach.poll.ms=3600000")
		seen := machine.AsOpened(w.bucket)
		replica.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return seen } }
		replica.Start()
		attachSource := func() {
			status, err := replica.Inspect().Attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL})
			w.Must(err)
			w.Equal("error", status.Error, "")
			found, _ := replica.Image().Topic(topic)
			for _, p := range found.Partitions {
				w.Equal("end offset", p.Tier.End, 2)
			}
		}
		w.measure("first attachment", objectstore.OpGet, 48, attachSource)
		w.measure("poll beyond the checkpoint", objectstore.OpStat, 48, attachSource)
	})
}
