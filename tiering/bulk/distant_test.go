package bulk

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const roundTrip = 30 * time.Millisecond

// delayed reads ranges from a store whose requests take a round trip, unless a rule says otherwise.
func (h *history) delayed(t *testing.T, ranges []Range, rules ...objectstoretest.Rule) (roundTrips, requests int) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		bucket := objectstoretest.NewFaulty(h.bucket, func(objectstoretest.Call, objectstoretest.Fault) { calls.Add(1) },
			append(rules, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)})...)
		began := time.Now()
		got, err := collect(t.Context(), NewReader(Options{Bucket: bucket, Snapshot: h.snapshot}), ranges)
		must(t, err)
		if !slices.Equal(got.records, h.want(ranges, Options{})) {
			t.Error("the records differ")
		}
		roundTrips, requests = int(time.Since(began)/roundTrip), int(calls.Load())
	})
	return roundTrips, requests
}

func smallObjects(t *testing.T, partitions, each int) *history {
	h := newHistory(t, 1, partitions)
	for i := range partitions * each {
		h.addRandom(int32(i/each), 1, 100)
	}
	return h
}

func TestSmallObjectsTakeOneRequestEachAndFillTheScheduler(t *testing.T) {
	h := smallObjects(t, 500, 5)
	if roundTrips, requests := h.delayed(t, h.snapshot.Ranges()); requests != 2500 || roundTrips > 50 {
		t.Errorf("%d requests in %d round trips", requests, roundTrips)
	}
}

func TestAReadContinuesPastASlowRequest(t *testing.T) {
	h := smallObjects(t, 1, 1000)
	usual, _ := h.delayed(t, h.snapshot.Ranges())
	slow, _ := h.delayed(t, h.snapshot.Ranges(), objectstoretest.Rule{
		When: objectstoretest.KeyContains(h.key(500)), Then: objectstoretest.Delay(10*roundTrip + time.Millisecond),
	})
	if slow > usual+8 { // it is nine more if nothing else is read meanwhile
		t.Errorf("%d round trips instead of %d", slow, usual)
	}
}

func TestTheLeavesOfManifestsAreReadInParallel(t *testing.T) {
	h := smallObjects(t, 2, 200)
	for partition := range int32(2) {
		p := &h.snapshot.Partitions[partition]
		entries := p.Items
		p.Items = nil
		for pair := range slices.Chunk(entries, 2) {
			leaves := p.Items
			p.Items = pair
			h.seal(partition, 2)
			p.Items = append(leaves, p.Items...)
		}
		h.seal(partition, 50)
	}
	if roundTrips, requests := h.delayed(t, h.snapshot.Ranges()); requests != 400+200+2 || roundTrips > 25 {
		t.Errorf("%d requests in %d round trips", requests, roundTrips)
	}
}

func TestLargeObjectsAreReadAsFarAheadAsMemoryAllows(t *testing.T) {
	h := newHistory(t, 1, 1)
	h.addRandom(0, 15*mib, 60*kib)
	ranges := slices.Repeat(h.snapshot.Ranges(), 32)
	synctest.Test(t, func(t *testing.T) {
		bucket := &watched{Getter: h.bucket, delay: func() time.Duration { return roundTrip }}
		reader, began := NewReader(Options{Bucket: bucket, Snapshot: h.snapshot}), time.Now()
		nothing := func(*Chunk) (int, error) { return 0, nil }
		must(t, Read(t.Context(), reader, ranges, nothing, func(Delivered, int) error { return nil }))
		if roundTrips := time.Since(began) / roundTrip; roundTrips > 12 || bucket.data != 256 || bucket.most > 60 {
			t.Errorf("%d splits in %d round trips, %d at a time", bucket.data, roundTrips, bucket.most)
		}
		bucket.bytes = 0
		enough := errors.New("enough")
		err := Read(t.Context(), reader, ranges, nothing, func(Delivered, int) error { return enough })
		if err != enough || bucket.bytes > 32*mib {
			t.Errorf("%d MiB were requested for the first split: %v", bucket.bytes/mib, err)
		}
	})
}

func TestAValueMayAliasItsChunkUntilItsVisit(t *testing.T) {
	h := smallObjects(t, 1, 300)
	h.addRandom(0, 4*mib, 20*kib)
	reader := NewReader(Options{Bucket: h.bucket, Snapshot: h.snapshot, SplitBytes: mib, Concurrency: 2, ReadCommitted: true})
	var want, got []byte
	must(t, reader.FirstBatches(t.Context(), h.snapshot.Ranges()[0], func(batch record.Batch) error {
		want = append(want, batch...)
		return nil
	}))
	joined := func(chunk *Chunk) ([]byte, error) { return slices.Concat(chunk.Batches...), nil }
	must(t, Read(t.Context(), reader, h.snapshot.Ranges(), joined,
		func(_ Delivered, batches []byte) error {
			got = append(got, batches...)
			return nil
		}))
	if !bytes.Equal(got, want) {
		t.Errorf("%d bytes differ from the %d of the batches", len(got), len(want))
	}
}

// Two ranges need the same leaf, whose request waits for the reader's only slot.
func TestAManifestThatWaitsBehindASlowTransferIsNoStall(t *testing.T) {
	h := smallObjects(t, 2, 2)
	slow := h.key(0)
	h.seal(1, 2)
	synctest.Test(t, func(t *testing.T) {
		bucket := objectstoretest.NewFaulty(h.bucket, nil,
			objectstoretest.Rule{When: objectstoretest.KeyContains(slow), Then: objectstoretest.Over(objectstoretest.NewLink(1))})
		reader := NewReader(Options{Bucket: bucket, Snapshot: h.snapshot, Concurrency: 1})
		var reading sync.WaitGroup
		defer reading.Wait()
		for _, partition := range []int{0, 1, 1} {
			reading.Go(func() {
				ranges := h.snapshot.Ranges()[partition:][:1]
				got, err := collect(t.Context(), reader, ranges)
				if err != nil || !slices.Equal(got.records, h.want(ranges, Options{})) {
					t.Errorf("partition %d has %d records: %v", partition, len(got.records), err)
				}
			})
			time.Sleep(time.Millisecond)
		}
	})
}
