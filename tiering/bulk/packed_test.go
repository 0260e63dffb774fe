package bulk

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/firnlog/firn/tiering/segment"
)

// scratch is a segment.Scratch in memory.
type scratch struct{ data []byte }

func (s *scratch) WriteAt(p []byte, position int64) (int, error) {
	s.data = append(s.data[:position], p...)
	return len(p), nil
}

func (s *scratch) ReadAt(p []byte, position int64) (int, error) {
	return bytes.NewReader(s.data).ReadAt(p, position)
}

func (h *history) pack(object *segment.Object) *segment.Object {
	h.t.Helper()
	packed, err := segment.NewCodec(nil).Pack(h.t.Context(), object, &scratch{}, segment.PackOptions{})
	if err != nil || !packed.Tail.IsPacked() {
		h.t.Fatalf("the object is not packed: %v", err)
	}
	return packed
}

func TestPackedObjectsAreDownloadedOnce(t *testing.T) {
	for seed := range uint64(8) {
		h := newHistory(t, seed, 1)
		h.packs = true
		h.addRandom(0, 9*mib, []int{50 * kib, 3 * mib}[seed%2]) // the larger batches exceed a split
		h.addRandom(0, 200*kib, 10*kib)
		h.addRandom(0, 5*mib, 20*kib)
		var stored int64
		for _, item := range h.snapshot.Partitions[0].Items {
			stored += item.Summary().ObjectBytes
		}
		for _, ranges := range [][]Range{h.snapshot.Ranges(), h.drawRanges()} {
			bucket, options := &watched{Getter: h.bucket}, h.drawOptions()
			options.Bucket = bucket
			reader := NewReader(options)
			got, err := collect(t.Context(), reader, ranges)
			must(t, err)
			if want := h.want(ranges, options); !slices.Equal(got.records, want) {
				t.Errorf("seed %d: %d records instead of %d", seed, len(got.records), len(want))
			}
			if bucket.bytes > stored {
				t.Errorf("seed %d: downloaded %d bytes of %d", seed, bucket.bytes, stored)
			}
			checkSplits(t, reader, ranges, got)
		}
	}
}

func TestPackedObjectIsDeliveredUpToItsDamage(t *testing.T) {
	h := newHistory(t, 1, 1)
	h.packs = true
	h.addRandom(0, 6*mib, 50*kib)
	options := Options{Bucket: h.bucket, Snapshot: h.snapshot, SplitBytes: mib}
	splits := slices.Collect(splitsOf(t, NewReader(options), h.snapshot.Ranges()))
	h.flip(h.key(0), splits[0].tail.StoredEnds[3]-1) // in the chunk that the third split shares with the fourth
	got, err := collect(t.Context(), NewReader(options), h.snapshot.Ranges())
	damaged, ok := errors.AsType[*DamagedError](err)
	if !ok || len(got.splits) != 2 {
		t.Fatalf("%d splits, then %v", len(got.splits), err)
	}
	if want := h.want([]Range{{To: damaged.Next}}, options); !slices.Equal(got.records, want) {
		t.Errorf("%d records instead of %d", len(got.records), len(want))
	}
}
