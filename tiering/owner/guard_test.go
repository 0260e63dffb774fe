package owner

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

var first, second, third = kafka.UUID{1}, kafka.UUID{2}, kafka.UUID{3}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a guard with metadata that the test writes by hand.
type node struct {
	*Guard
	t        *testing.T
	image    *image.Image
	record   command.BucketRecord
	leader   *node // whose metadata it catches up with; nil if it leads
	notes    map[string][]byte
	requests atomic.Int64
}

func newNode(t *testing.T, bucket objectstore.Bucket, cluster kafka.UUID, name string) *node {
	t.Helper()
	n := &node{t: t, notes: map[string][]byte{}, image: image.Empty().With(func(img *image.Image) {
		img.ClusterID, img.Index = cluster, 10
	})}
	var err error
	n.Guard, err = NewGuard(Options{
		Logger: slog.New(slog.DiscardHandler), Writer: name, Metadata: n, Quorum: n, Notes: n, Now: time.Now,
		Bucket:    objectstoretest.NewFaulty(bucket, func(objectstoretest.Call, objectstoretest.Fault) { n.requests.Add(1) }),
		SyncNotes: func() error { return nil }, Passed: func() error { return nil }, Interval: time.Minute,
		Shared: func(*image.Image) bool { return true }, Replaced: func() bool { return false }, Lost: func() {},
	})
	must(t, err)
	return n
}

func (n *node) Image() *image.Image                         { return n.image }
func (n *node) BucketRecord() (command.BucketRecord, error) { return n.record, nil }
func (n *node) Get(key []byte) ([]byte, error)              { return n.notes[string(key)], nil }
func (n *node) Set(key, value []byte) error                 { n.notes[string(key)] = value; return nil }

func (n *node) Items(kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return nil, nil, kafka.UnknownTopicID
}

func (n *node) WaitReady(context.Context) error {
	if n.leader != nil {
		n.copyFrom(n.leader)
	}
	return nil
}

func (n *node) copyFrom(other *node) {
	n.image = other.image
	n.record.Checkpoints = slices.Clone(other.record.Checkpoints)
	n.record.Generations = slices.Clone(other.record.Generations)
}

func (n *node) Propose(_ context.Context, cmd command.Command) (any, error) {
	n.record.Generations = append(n.record.Generations, command.Generation(cmd.(command.TakeGeneration)))
	return nil, nil
}

// writeCheckpoint does what the checkpoint writer does.
func (n *node) writeCheckpoint() error {
	ctx := n.t.Context()
	if _, err := n.Inspect(ctx); err != nil {
		return err
	}
	if err := n.Advance(ctx); err != nil {
		return err
	}
	id := command.CheckpointID{Index: n.image.Index, ID: kafka.NewUUID()}
	must(n.t, put(ctx, n.options.Bucket, checkpoint.KeyOf(n.image.ClusterID, id), []byte("root")))
	n.record.Checkpoints = append(n.record.Checkpoints, id)
	n.image = n.image.With(func(img *image.Image) { img.Index += 2 })
	return nil
}

func put(ctx context.Context, bucket objectstore.Bucket, key string, data []byte) error {
	return bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
}

func expectStop(t *testing.T, err error, cause Cause, words string) {
	t.Helper()
	stop, stopped := errors.AsType[*StopError](err)
	if !stopped || stop.Cause != cause || !strings.Contains(err.Error(), words) ||
		!errors.Is(err, checkpoint.ErrNotOwner) || errors.Is(err, checkpoint.ErrSuperseded) != (cause == TakenOver) {
		t.Errorf("got %v, want a stop for %s with %q", err, cause, words)
	}
}

func TestAClaimHoldsUntilSomebodyElseClaims(t *testing.T) {
	bucket, now := objectstore.NewMemory(), time.UnixMilli(1000)
	check := func(cluster kafka.UUID, predecessors ...kafka.UUID) error {
		n := newNode(t, bucket, cluster, "n")
		n.record.Predecessors = predecessors
		return n.Check(t.Context())
	}
	must(t, check(first))
	expectStop(t, check(second, first), TakenOver, first.Hex())
	must(t, checkpoint.Take(t.Context(), bucket, first, second, now))
	must(t, check(second, first))
	expectStop(t, check(first), TakenOver, second.Hex())
	must(t, checkpoint.Take(t.Context(), bucket, second, third, now)) // a restore of a restore
	must(t, check(third, second, first))
	expectStop(t, check(first), TakenOver, third.Hex())
	expectStop(t, check(second, first), TakenOver, third.Hex())
}

func TestMissingClaimStopsASuccessorOnlyWhileThePredecessorHasACheckpoint(t *testing.T) {
	bucket := objectstore.NewMemory()
	old, n := newNode(t, bucket, first, "old"), newNode(t, bucket, second, "n")
	n.record.Predecessors = []kafka.UUID{first}
	must(t, old.writeCheckpoint())
	must(t, checkpoint.Take(t.Context(), bucket, first, second, time.UnixMilli(1000)))
	must(t, n.writeCheckpoint())
	must(t, bucket.Delete(t.Context(), first.Hex()+"/claim"))
	expectStop(t, n.Check(t.Context()), TakenOver, first.Hex())
	must(t, bucket.Delete(t.Context(), checkpoint.KeyOf(first, newestOf(old.record.Checkpoints))))
	must(t, n.Check(t.Context()))
	must(t, n.writeCheckpoint())
}

func TestARestoredClusterTakesAnEmptyStoreForAWrongOne(t *testing.T) {
	n := newNode(t, objectstore.NewMemory(), second, "n")
	n.record = command.BucketRecord{Predecessors: []kafka.UUID{first}, Checkpoints: []command.CheckpointID{{ID: third}}}
	expectStop(t, n.Check(t.Context()), WrongStore, "firn.object.store")
}

func TestOfTwoClonesTheFirstWinsAndTheOtherNamesIt(t *testing.T) {
	bucket := objectstore.NewMemory()
	winner, loser := newNode(t, bucket, first, "the winner"), newNode(t, bucket, first, "the loser")
	must(t, winner.writeCheckpoint())
	loser.copyFrom(winner)
	must(t, loser.Check(t.Context()))
	must(t, winner.Advance(t.Context()))
	expectStop(t, loser.Advance(t.Context()), Ahead, "the winner wrote generation 2")
	for range 3 * keptObjects { // the generation that the loser wants is deleted meanwhile
		must(t, winner.writeCheckpoint())
		expectStop(t, loser.writeCheckpoint(), Ahead, "the winner")
	}
	if left, err := listGenerations(t.Context(), bucket, first, 0); err != nil || len(left) >= 2*keptObjects {
		t.Errorf("%d generations are left: %v", len(left), err)
	}
}

// unconditional is a store that ignores If-None-Match.
type unconditional struct{ objectstore.Bucket }

func (b unconditional) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	return true, put(ctx, b.Bucket, key, data)
}

func TestWithoutConditionalWritesTheNextCheckFindsTheLoser(t *testing.T) {
	bucket := unconditional{objectstore.NewMemory()}
	one, other := newNode(t, bucket, first, "a"), newNode(t, bucket, first, "b")
	must(t, other.Check(t.Context()))
	must(t, one.Advance(t.Context()))
	must(t, other.Advance(t.Context()))
	expectStop(t, one.Check(t.Context()), Ahead, "b wrote generation 1")
	must(t, other.writeCheckpoint())
}

func TestANodeWhoseMetadataLagsIsNoStranger(t *testing.T) {
	bucket := objectstore.NewMemory()
	controller, follower := newNode(t, bucket, first, "a"), newNode(t, bucket, first, "b")
	must(t, controller.writeCheckpoint())
	follower.copyFrom(controller)
	follower.leader = controller
	must(t, controller.writeCheckpoint())
	must(t, bucket.Delete(t.Context(), checkpoint.KeyOf(first, follower.record.Checkpoints[0])))
	must(t, follower.Check(t.Context()))
}

func TestTheClustersOwnUnrecordedAndCorruptObjectsStopNothing(t *testing.T) {
	bucket := objectstore.NewMemory()
	n := newNode(t, bucket, first, "a")
	must(t, n.writeCheckpoint())
	must(t, n.writeCheckpoint())
	n.record.Checkpoints = n.record.Checkpoints[:1] // the controller has failed before it could record the second
	must(t, put(t.Context(), bucket, generationKey(first, 2), []byte("garbage")))
	must(t, n.writeCheckpoint())
}

func TestNoChangePassesTheGuardOfAClusterThatWasTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, bucket := t.Context(), objectstore.NewMemory()
		guarded := newNode(t, bucket, first, "a").Bucket()
		must(t, put(ctx, guarded, "kept", []byte("x")))
		must(t, checkpoint.Take(ctx, bucket, first, second, time.Now()))
		time.Sleep(maxValidity)
		_, putErr := guarded.PutIfAbsent(ctx, "new", []byte("x"))
		for _, err := range []error{
			putErr, put(ctx, guarded, "new", []byte("x")), guarded.Delete(ctx, "kept"),
			objectstore.VersionsOf(guarded).DeleteVersion(ctx, objectstore.Version{Key: "kept"}),
		} {
			expectStop(t, err, TakenOver, second.Hex())
		}
		if _, err := guarded.Stat(ctx, "kept"); err != nil {
			t.Errorf("a read fails: %v", err)
		}
	})
}

// One request was the claim, which earlier releases read too.
func TestACheckTakesThreeRequestsAndServesAllWritesOfAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, objectstore.NewMemory(), first, "a")
		must(t, n.writeCheckpoint())
		must(t, n.Check(t.Context()))
		time.Sleep(time.Minute)
		before := n.requests.Load()
		var writers sync.WaitGroup
		for range 100 {
			writers.Go(func() {
				if err := n.Allow(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		if got := n.requests.Load() - before; got != 3 {
			t.Errorf("%d requests, want 3", got)
		}
	})
}

func TestACheckPassesOverFewDeleteMarkers(t *testing.T) {
	bucket := &objectstoretest.Markers{Bucket: objectstore.NewMemory()}
	n := newNode(t, bucket, first, "a")
	for i := range 100 {
		must(t, n.writeCheckpoint())
		if i > 0 {
			must(t, bucket.Delete(t.Context(), checkpoint.KeyOf(first, n.record.Checkpoints[i-1])))
		}
		bucket.TakePassed()
		must(t, n.Check(t.Context()))
		if bucket.TakePassed() > keptObjects {
			t.Fatalf("the check after checkpoint %d passes over more than %d delete markers", i, keptObjects)
		}
	}
	if left, err := listGenerations(t.Context(), bucket, first, 0); err != nil || len(left) >= 2*keptObjects {
		t.Errorf("%d generations are left: %v", len(left), err)
	}
}

func TestACheckFindsAForeignGenerationBelowTheKnownOnes(t *testing.T) {
	bucket := objectstore.NewMemory()
	n := newNode(t, bucket, first, "a")
	for range 3 * keptObjects {
		must(t, n.writeCheckpoint())
	}
	must(t, n.Check(t.Context()))
	all, err := listGenerations(t.Context(), bucket, first, 0)
	must(t, err)
	must(t, bucket.Delete(t.Context(), keysOf(all)...))
	_, err = (&generation{number: 2, Token: second.Hex(), Writer: "b"}).create(t.Context(), bucket, first)
	must(t, err)
	expectStop(t, n.Check(t.Context()), Ahead, "b wrote generation 2")
}
