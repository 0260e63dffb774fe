package manifest_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

const roundTrip = 30 * time.Millisecond

// manyLeaves returns a manifest of 200 leaves and a head of one segment.
func manyLeaves(t *testing.T) (*store, []command.SegmentEntry) {
	s, entries := newStore(t), segments(401)
	s.set(entries)
	s.seal(manifest.Shape{Head: 2, Leaf: 2, Node: 1000})
	s.delay = roundTrip
	return s, entries
}

func TestAWalkLoadsSealedObjectsInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, want := manyLeaves(t)
		var got []command.SegmentEntry
		begun := time.Now()
		for entry, err := range s.tree(s.manifests(0)).Segments(t.Context(), 0, math.MaxInt64) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, entry)
		}
		if took := time.Since(begun); !slices.Equal(got, want) || took > 6*roundTrip || s.gets.Load() != 200 {
			t.Errorf("%d segments after %v and %d loads", len(got), took, s.gets.Load())
		}
	})
}

func TestAWalkThatEndsEarlyLoadsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for wanted, loads := range map[int]int64{1: 1, 3: 5} {
			s, _ := manyLeaves(t)
			for range s.tree(s.manifests(0)).Segments(t.Context(), 0, math.MaxInt64) {
				wanted--
				if wanted == 0 {
					break
				}
			}
			if s.gets.Load() != loads {
				t.Errorf("%d loads instead of %d", s.gets.Load(), loads)
			}
		}
	})
}

func TestTheLargestTimestampNeedsNoSealedObjectUnlessItIsCutOff(t *testing.T) {
	s, _ := manyLeaves(t)
	tree := s.tree(s.manifests(0))
	peak, err := tree.MaxTimestamp(t.Context(), manifest.PeakQuery{
		From: 5, To: tree.End, Trusts: func(s command.Summary) bool { return s.MaxTimestampOffset >= 5 },
	})
	if err != nil || peak.Offset != 4009 || s.gets.Load() != 0 {
		t.Errorf("%+v, %v after %d loads", peak, err, s.gets.Load())
	}
}

func TestALoadFailsIfTheStoreHangsButNotIfItIsQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := manyLeaves(t)
		limiter, bucket := objectstore.NewFixedLimiter(1), objectstoretest.NewFaulty(s.bucket, nil)
		m := manifest.New(manifest.Options{Source: s, Bucket: objectstore.NewScheduled(bucket, limiter), ClusterID: cluster})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { m.Run(ctx) })
		synctest.Wait()

		slot, err := limiter.Acquire(ctx)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(100*time.Second+roundTrip, slot.Release)
		if _, found, err := s.tree(m).Find(ctx, 0); !found || err != nil {
			t.Errorf("behind another request: %v, %v", found, err)
		}
		bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Stall()})
		begun := time.Now()
		_, _, err = s.tree(m).Find(ctx, 100)
		if took := time.Since(begun); !errors.Is(err, objectstore.ErrUnavailable) || took != objectstore.StalledAfter {
			t.Errorf("on a store that hangs: %v after %v", err, took)
		}
	})
}

func TestLostOffsetsAreReadInParallelAndListedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		var entries []command.SegmentEntry
		var want []segment.Lost
		for i := range int64(41) {
			builder := record.NewBuilder(record.PlainProducer())
			builder.Append(i, nil, nil)
			batch := builder.Build()
			batch.SetBaseOffset(10 * i)
			want = append(want, segment.Lost{BaseOffset: 10*i + 1, EndOffset: 10*i + 10})
			tail := segment.Tail{
				ClusterID: cluster, Partition: tp, Topic: "events", BaseOffset: 10 * i, EndOffset: 10*i + 10,
				UploadID: uploadOf(i), IndexBaseOffset: 10 * i, Lost: want[i:],
			}
			tail.DataBytes = int64(len(batch))
			object, err := segment.New(t.Context(), bytes.NewReader(batch), tail)
			if err == nil {
				err = s.bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{})
			}
			if err != nil {
				t.Fatal(err)
			}
			entries = append(entries, object.Tail.Entry())
		}
		s.set(entries)
		s.seal(manifest.Shape{Head: 2, Leaf: 2, Node: 1000})
		s.delay = roundTrip
		begun := time.Now()
		got, err := s.tree(s.manifests(0)).Lost(t.Context(), 10, math.MaxInt64)
		if took := time.Since(begun); err != nil || !slices.Equal(got, want[1:]) || took > 4*roundTrip {
			t.Errorf("%v, %v after %v", got, err, took)
		}
	})
}
