package tiering_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/merge"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// upkeepShape is a topic of plain objects. Each has one batch with the key "doomed", and some with a key of their own.
type upkeepShape struct {
	partitions, objects, batches, batchBytes int
	manifest                                 manifest.Shape
}

// upkept runs the background jobs on the topic "events" of a broker, and measures how long they take.
type upkept struct {
	*broker
	upkeepShape
	topic kafka.TopicID
}

func startUpkept(t *testing.T, shape upkeepShape, store objectstoretest.Fault) *upkept {
	s, d := usual(), newDisks(t)
	s.topic[settings.UndoMs], s.topic[settings.RemotePack] = "0", "false"
	s.config.Grace, s.config.Shape, d.bucket = time.Millisecond, shape.manifest, objectstore.NewVersionedMemory()
	u := &upkept{broker: start(t, d, s), upkeepShape: shape, topic: testTopic}
	if shape.partitions > 1 {
		u.propose(command.DeleteTopic{ID: testTopic, ElapsedMs: u.meta.ElapsedMs()})
		u.sleep(2 * time.Minute) // an erasure would wait for its collection
		u.topic = kafka.TopicID{0x71}
		u.createTopic(u.topic, events.Topic, shape.partitions)
		u.settle()
	}
	value := bytes.Repeat([]byte("a flight, "), shape.batchBytes/10)
	add := func(log *storage.Log, key string, value []byte) {
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(time.Now().UnixMilli(), []byte(key), value)
		must(t, appendTo(log, builder.Build()))
	}
	for range shape.objects {
		for _, log := range u.logs.Logs() {
			add(log, "doomed", []byte("x"))
			for range shape.batches {
				add(log, fmt.Sprint(log.EndOffset()), value)
			}
			must(t, log.Roll())
		}
		u.sleep(time.Second)
	}
	if got := u.segments(); got != shape.partitions*shape.objects {
		t.Fatalf("%d objects were uploaded: %q", got, u.failures())
	}
	u.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: store})
	return u
}

func (u *upkept) segments() (count int) {
	topic, _ := u.meta.Image().TopicByID(u.topic)
	for _, partition := range topic.Partitions {
		count += int(partition.Tier.Segments)
	}
	return count
}

// until returns how long it takes for a condition to hold.
func (u *upkept) until(done func() bool) time.Duration {
	u.t.Helper()
	begun := time.Now()
	for u.settle(); !done(); u.sleep(max(10*time.Millisecond, time.Since(begun)/100)) {
		if time.Since(begun) > time.Hour {
			u.t.Fatal("the job does not end")
		}
	}
	return time.Since(begun)
}

// runJob runs a job until stop is called.
func (u *upkept) runJob(job func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(u.t.Context())
	done := make(chan error, 1)
	go func() { done <- job(ctx) }()
	return func() { cancel(); must(u.t, <-done) }
}

// verification starts with an empty manifest cache.
func (u *upkept) verification(depth verify.Depth) (verify.Progress, time.Duration) {
	v := verify.New(verify.Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, ClusterID: testCluster, Bucket: u.bucket,
		Metadata: u.meta, Store: forgetful{}, Manifests: manifest.New(manifest.Options{
			Source: u.meta, Bucket: u.bucket, ClusterID: testCluster, CacheBytes: 64 << 20,
		}),
	})
	must(u.t, v.Start(verify.Request{Depth: depth}))
	defer u.runJob(func(ctx context.Context) error { v.Run(ctx); return nil })()
	took := u.until(func() bool { return !v.Progress().Running })
	return v.Progress(), took
}

type forgetful struct{}

func (forgetful) Get([]byte) ([]byte, error) { return nil, nil }
func (forgetful) Set(_, _ []byte) error      { return nil }

func (u *upkept) verify(depth verify.Depth) time.Duration {
	progress, took := u.verification(depth)
	if len(progress.Findings) > 0 || progress.Verified != u.partitions || progress.Objects < int64(u.segments()) {
		u.t.Errorf("%+v", progress)
	}
	return took
}

// loopback serves the only RPC of an eraser.
type loopback struct {
	rpc.Brokers
	handle rpc.Handler
}

func (l *loopback) Serve(_ rpc.Kind, handle rpc.Handler) { l.handle = handle }

func (l *loopback) CallEach(ctx context.Context, _ rpc.Kind, requests map[kafka.BrokerID][]byte) (results []rpc.Result[[]byte]) {
	for id, request := range requests {
		response, err := l.handle(ctx, id, request)
		results = append(results, rpc.Result[[]byte]{Broker: id, Response: response, Err: err})
	}
	return results
}

type uncached struct{ *tiering.Manager }

func (uncached) PurgeCaches(context.Context, []kafka.TopicID) error { return nil }

type alwaysCheckpointed struct{ *metastore.Store }

func (alwaysCheckpointed) Checkpoints() ([]command.CheckpointID, error) {
	return []command.CheckpointID{{Index: math.MaxInt64}, {Index: math.MaxInt64}}, nil
}

func (u *upkept) eraser() (*erase.Eraser, erase.Request) {
	list, _, err := keylist.Read(strings.NewReader("doomed"), keylist.Text, nil)
	must(u.t, err)
	return erase.New(erase.Options{
		Layers:    func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
		Evictable: u.tier.Tracker().Evictable,
		Replays:   func(context.Context) (map[kafka.TopicID][]string, bool) { return nil, true },
		Logger:    slog.New(slog.DiscardHandler), NodeID: testBroker, Now: time.Now, Metadata: u.meta,
		Garbage: alwaysCheckpointed{u.meta}, Reserved: u.meta.Reserved, Brokers: &loopback{}, Logs: u.logs,
		Bucket: u.bucket, Tier: uncached{u.tier}, Rewriter: u.rewriter(nil), Owns: func(context.Context) error { return nil },
		Leader: func(tp kafka.TopicIDPartition) (erase.Leader, error) {
			log, err := u.logs.Log(kafka.TopicPartition{Topic: events.Topic, Partition: tp.Partition})
			partition, _ := u.meta.Image().PartitionByID(tp)
			return erase.Leader{Log: log, Epoch: partition.Epoch, HighWatermark: func(context.Context) (int64, error) {
				return log.HighWatermark(), nil
			}}, err
		},
	}), erase.Request{Topic: events.Topic, List: list}
}

func (u *upkept) dryRun() time.Duration {
	eraser, request := u.eraser()
	begun := time.Now()
	if got := get[*erase.Examined](u.t)(eraser.DryRun(u.t.Context(), request)).Found; got.Records != int64(u.segments()) {
		u.t.Errorf("%+v", got)
	}
	return time.Since(begun)
}

// erase erases a record from every object, and from a copy of each that is in no manifest.
func (u *upkept) erase() (rewriting, verifying, collecting time.Duration) {
	for _, name := range ofKind(u.keys(), "/seg/") {
		data := make([]byte, get[objectstore.ObjectInfo](u.t)(u.disks.bucket.Stat(u.t.Context(), name)).Size)
		get[int](u.t)(u.disks.bucket.Get(u.t.Context(), name, 0, data))
		tail := *get[*segment.Tail](u.t)(segment.Verify(u.t.Context(), bytes.NewReader(data), int64(len(data))))
		tail.UploadID = kafka.NewUUID()
		orphan := get[*segment.Object](u.t)(segment.New(u.t.Context(), bytes.NewReader(data), tail))
		must(u.t, u.disks.bucket.Put(u.t.Context(), tail.Key().String(), orphan, orphan.Size(), objectstore.PutOptions{}))
	}
	eraser, request := u.eraser()
	u.meta.Watch(eraser.Apply)
	id := get[erase.Status](u.t)(eraser.Start(u.t.Context(), request)).ID
	defer u.runJob(eraser.Run)()
	through := func(stage image.ErasureStage) time.Duration {
		return u.until(func() bool { e, _ := u.meta.Image().Erasure(id); return e.Stage > stage })
	}
	rewriting, verifying, collecting = through(image.ErasureRewriting), through(image.ErasureVerifying),
		through(image.ErasureCollecting)
	through(image.ErasureFinishing)
	for key, data := range u.disks.bucket.AllVersions() {
		if bytes.Contains(data, []byte("doomed")) {
			u.t.Fatalf("%s has the key", key)
		}
	}
	return rewriting, verifying, collecting
}

type upkeptPartition struct {
	*mergeable
	id kafka.TopicIDPartition
}

func (p upkeptPartition) ID() kafka.TopicIDPartition { return p.id }

func (u *upkept) tiered() (all []merge.Partition) {
	config := keptForEver()
	config.config.RemotePack = true
	for i := range int32(u.partitions) {
		all = append(all, upkeptPartition{config, kafka.TopicIDPartition{ID: u.topic, Partition: i}})
	}
	return all
}

func (u *upkept) repack() time.Duration {
	u.setPack("true")
	r := merge.NewRepacker(merge.RepackOptions{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, Bucket: u.bucket, Metadata: u.meta,
		Manifests: u.tier.Manifests(), Rewriter: u.rewriter(nil),
		Partitions: u.tiered,
	})
	must(u.t, r.Start(u.topic, 0))
	defer u.runJob(r.Run)()
	took := u.until(func() bool { return !r.Progress().Running })
	if got := r.Progress(); got.Packed != int64(u.segments()) || len(got.Done) != u.partitions || got.Err != "" {
		u.t.Errorf("%+v", got)
	}
	return took
}

func (u *upkept) merge() time.Duration {
	defer u.runJob(merge.New(merge.Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, Metadata: u.meta, Manifests: u.tier.Manifests(),
		Rewriter: u.rewriter(nil), Partitions: u.tiered, Interval: time.Second, MaxBytes: func() int64 { return 64 << 20 },
	}).Run)()
	return u.until(func() bool { return u.segments() <= u.partitions*(2+u.objects/1024) }) - time.Second
}

func (u *upkept) compact() (took time.Duration) {
	begun := time.Now()
	status := u.clean(cleanBy(1<<30, time.Hour), func(step string) error {
		if step == "set cleaned" {
			took = time.Since(begun)
		}
		return nil
	})
	if u.segments() != 1 || took == 0 {
		u.t.Errorf("%d objects are left: %+v", u.segments(), status)
	}
	return took
}

func (u *upkept) expectRoundTrips(job string, took time.Duration, most int) {
	u.t.Helper()
	u.t.Logf("%s: %d round trips", job, took/roundTrip)
	if took > time.Duration(most)*roundTrip {
		u.t.Errorf("%s took %d round trips, want at most %d", job, took/roundTrip, most)
	}
}

var (
	manyPartitions = upkeepShape{partitions: 12, objects: 9, batches: 1, batchBytes: 5000}
	manyObjects    = upkeepShape{partitions: 1, objects: 60, batches: 1, batchBytes: 5000}
	manyLeaves     = upkeepShape{1, 60, 1, 100, manifest.Shape{Head: 4, Leaf: 2, Node: 100}}
	largeObject    = upkeepShape{partitions: 1, objects: 1, batches: 32, batchBytes: 750_000}
)

func TestBackgroundJobsLoadManifestsAndReadObjectsAhead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		u := startUpkept(t, manyLeaves, objectstoretest.Delay(roundTrip))
		u.expectRoundTrips("verifying", u.verify(verify.Listing), 4)
		u.expectRoundTrips("compaction", u.compact(), 8)
	})
}

func TestVerificationReportsInTheOrderOfThePartitions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		u := startUpkept(t, manyPartitions, objectstoretest.Fault{})
		must(t, u.bucket.Delete(t.Context(), ofKind(u.keys(), "/seg/")...))
		first := segment.Prefix(testCluster, kafka.TopicIDPartition{ID: u.topic})
		u.bucket.SetRules(
			objectstoretest.Rule{When: objectstoretest.KeyContains(first), Then: objectstoretest.Delay(2 * roundTrip)},
			objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)})
		progress, took := u.verification(verify.Listing)
		u.expectRoundTrips("confirming", took, 5)
		if len(progress.Findings) != u.segments() {
			t.Fatalf("%+v", progress)
		}
		for i, f := range progress.Findings {
			if int(f.Partition) != i/u.objects || int(f.BaseOffset) != i%u.objects*2 {
				t.Fatalf("finding %d is %+v", i, f)
			}
		}
	})
}
