package tiering_test

import (
	"bytes"
	"context"
	"iter"
	"log/slog"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// replacedController is the metadata of a controller that has not yet noticed its successor.
type replacedController struct{ *metastore.Store }

func (replacedController) WaitReady(context.Context) error { return metastore.ErrNotLeader }

// frozenManifest returns an old top level for the first request, as a verification has when its walk takes long.
type frozenManifest struct {
	*metastore.Store
	tier  *image.TierState
	items []command.Item
}

func (f *frozenManifest) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	if items := f.items; items != nil {
		f.items = nil
		return f.tier, items, nil
	}
	return f.Store.Items(tp)
}

func startWithManifestObjects(t *testing.T) *broker {
	t.Helper()
	s := usual()
	s.config.Shape = manifest.Shape{Head: 4, Leaf: 2, Node: 2}
	b := start(t, newDisks(t), s)
	for i := range 12 {
		b.produce(5, int64(1000+10*i))
		b.seal()
	}
	b.settle()
	return b
}

// verifyWith runs a verification with an empty manifest cache until it ends or waits for a retry.
func (b *broker) verifyWith(metadata verify.Metadata, source manifest.Source) verify.Progress {
	b.t.Helper()
	v := verify.New(verify.Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, ClusterID: testCluster, Bucket: b.bucket,
		Metadata: metadata, Store: b.db.Space(state.SpaceVerify),
		Manifests: manifest.New(manifest.Options{Source: source, Bucket: b.bucket, ClusterID: testCluster}),
	})
	if !v.Progress().Running { // an interrupted one continues
		must(b.t, v.Start(verify.Request{Depth: verify.Listing}))
	}
	return b.runVerifier(v)
}

// The bucket changes under a paused controller. Only a confirmed one may report the differences.
func TestAReplacedControllerReportsNoFindings(t *testing.T) {
	for kind, change := range map[verify.Kind]func(b *broker){
		verify.Missing:  func(b *broker) { must(b.t, b.bucket.Delete(b.t.Context(), ofKind(b.keys(), "/seg/")[1])) },
		verify.Manifest: func(b *broker) { must(b.t, b.bucket.Delete(b.t.Context(), ofKind(b.keys(), "/leaf/")[0])) },
		verify.Unknown: func(b *broker) {
			key := get[segment.Key](b.t)(segment.ParseKey(ofKind(b.keys(), "/seg/")[1]))
			key.UploadID = kafka.UUID{9}
			must(b.t, b.bucket.Put(b.t.Context(), key.String(), bytes.NewReader([]byte("x")), 1, objectstore.PutOptions{}))
		},
	} {
		t.Run(string(kind), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := startWithManifestObjects(t)
				change(b)
				if got := b.verifyWith(replacedController{b.meta}, b.meta); len(got.Findings) > 0 || !got.Running {
					t.Errorf("a replaced controller must wait without findings: %+v", got)
				}
				if got := b.verifyWith(b.meta, b.meta); got.Found[kind] != 1 || got.Running {
					t.Errorf("the controller must report one finding: %+v", got)
				}
				b.close()
			})
		})
	}
}

func TestAManifestObjectThatIsCollectedDuringAVerificationIsNoFinding(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := startWithManifestObjects(t)
		tier, items, err := b.meta.Items(eventsID)
		must(t, err)
		advance(b, 55)
		b.sleep(2 * time.Hour)
		got := b.verifyWith(b.meta, &frozenManifest{Store: b.meta, tier: tier, items: items})
		if len(got.Findings) > 0 || got.Running || got.Objects != 1 {
			t.Errorf("the verification must check the one remaining segment, without findings: %+v", got)
		}
		b.close()
	})
}

// otherGarbage adds much garbage of the next partition, and counts how much of it is read.
type otherGarbage struct {
	*metastore.Store
	read int
}

func (o *otherGarbage) GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(yield func(command.Garbage, error) bool) {
		for piece, err := range o.Store.GarbageFrom(first) {
			if !yield(piece, err) {
				return
			}
		}
		other := command.Garbage{Partition: eventsID, Kind: command.ExpiredTree, To: 1 << 40}
		other.Partition.Partition++
		for range 1000 {
			o.read++
			if !yield(other, nil) {
				return
			}
		}
	}
}

func TestAVerificationReadsOnlyTheGarbageOfItsPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := startWithManifestObjects(t)
		defer b.close()
		key := get[segment.Key](t)(segment.ParseKey(ofKind(b.keys(), "/seg/")[1]))
		key.UploadID = kafka.UUID{9}
		must(t, b.bucket.Put(t.Context(), key.String(), bytes.NewReader([]byte("x")), 1, objectstore.PutOptions{}))
		metadata := &otherGarbage{Store: b.meta}
		if progress := b.verifyWith(metadata, b.meta); progress.Found[verify.Unknown] != 1 || metadata.read != 2 { // one for each read
			t.Errorf("it has read %d pieces of another partition, and found %+v", metadata.read, progress.Findings)
		}
	})
}

// changingMetadata runs a function when it first catches up, and another after the first read of the garbage.
type changingMetadata struct {
	*metastore.Store
	caughtUp, garbageRead func()
}

func runOnce(f *func()) {
	if run := *f; run != nil {
		*f = nil
		run()
	}
}

func (c *changingMetadata) WaitReady(ctx context.Context) error {
	runOnce(&c.caughtUp)
	return c.Store.WaitReady(ctx)
}

func (c *changingMetadata) GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(yield func(command.Garbage, error) bool) {
		c.Store.GarbageFrom(first)(yield)
		runOnce(&c.garbageRead)
	}
}

// The verifying node has an old manifest, so the listing has objects that it must look up again.
func TestAnObjectThatChangesItsStateDuringAVerificationIsNotUnknown(t *testing.T) {
	deleteTopic := func(b *broker) func() {
		return func() {
			deletion := command.DeleteTopic{ID: testTopic, DeletedAt: 1, MinWaitMs: 1 << 30, MaxWaitMs: 1 << 30}
			if _, err := b.meta.Propose(b.t.Context(), deletion); err != nil {
				b.t.Error(err)
			}
		}
	}
	for name, change := range map[string]func(*broker, *changingMetadata){
		"its topic is deleted before the look-ups": func(b *broker, m *changingMetadata) { m.caughtUp = deleteTopic(b) },
		"its topic is deleted during them":         func(b *broker, m *changingMetadata) { m.garbageRead = deleteTopic(b) },
		"it becomes garbage": func(b *broker, m *changingMetadata) {
			m.garbageRead = func() {
				if err := b.tier.AdvanceStart(b.t.Context(), eventsID, 70); err != nil {
					b.t.Error(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := startWithManifestObjects(t)
				defer b.close()
				tier, items, err := b.meta.Items(eventsID)
				must(t, err)
				for i := range 3 {
					b.produce(5, int64(2000+10*i))
					b.seal()
				}
				b.settle()
				metadata := &changingMetadata{Store: b.meta}
				change(b, metadata)
				got := b.verifyWith(metadata, &frozenManifest{Store: b.meta, tier: tier, items: items})
				if len(got.Findings) > 0 || got.Running || metadata.caughtUp != nil || metadata.garbageRead != nil {
					t.Errorf("the verification must meet the change, and end without findings: %+v", got)
				}
			})
		})
	}
}
