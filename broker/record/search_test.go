package record

import (
	"errors"
	"io"
	"testing"

	"pgregory.net/rapid"
)

var errTimedOut = errors.New("timed out")

// modelSegment implements Batches with an exact time index. Each batch seems to have a third of scanStepBytes.
type modelSegment struct {
	batches  []Batch
	at       int // of the next batch
	patience int // how many more headers it returns
}

func (m *modelSegment) SkipTo(timestamp, from int64) (skipped int64, err error) {
	skipped = NoTimestamp
	for m.at = 0; m.at < len(m.batches) && m.batches[m.at].MaxTimestamp() < timestamp; m.at++ {
		skipped = max(skipped, m.batches[m.at].MaxTimestamp())
	}
	for m.at < len(m.batches) && m.batches[m.at].NextOffset() <= from {
		m.at++
	}
	return skipped, nil
}

func (m *modelSegment) Next() (Place, error) {
	m.patience--
	if m.patience < 0 {
		return Place{}, errTimedOut
	} else if m.at == len(m.batches) {
		return Place{}, io.EOF
	}
	const size = scanStepBytes/3 + 1
	place := PlaceOf(m.batches[m.at], int64(m.at)*size)
	place.Size, m.at = size, m.at+1
	return place, nil
}

func (m *modelSegment) Load() (Batch, error) { return m.batches[m.at-1], nil }
func (m *modelSegment) Confirm() error       { return nil }

func drawSegment(t *rapid.T) (m *modelSegment, records []TimestampOffset, ends []int64) {
	m, ends = &modelSegment{}, []int64{0}
	for range rapid.IntRange(1, 60).Draw(t, "batches") {
		base := ends[len(ends)-1]
		batch := NewEndMarker(1, 0, rapid.Int64Range(0, 9000).Draw(t, "marker"), EndMarker{})
		if count := rapid.IntRange(0, 3).Draw(t, "records"); count > 0 {
			builder := NewBuilder(PlainProducer())
			for i := range int64(count) {
				records = append(records, TimestampOffset{base + i, 100 * rapid.Int64Range(0, 50).Draw(t, "timestamp")})
				builder.Append(records[len(records)-1].Timestamp, nil, nil)
			}
			batch = builder.Build()
		}
		batch.SetBaseOffset(base)
		m.batches, ends = append(m.batches, batch), append(ends, batch.NextOffset())
	}
	return m, records, ends
}

// The searches share a Scanned, and each attempt times out after a few steps.
func TestSearchSkipsMarkersAndEndsDespiteTimeouts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		segment, records, ends := drawSegment(t)
		scanned, bound := &Scanned{}, NoTimestamp
		for _, batch := range segment.batches {
			bound = max(bound, batch.MaxTimestamp())
		}
		search := Search{Batches: segment, UpTo: ends[len(ends)-1], Lookup: &Lookup{}, Scanned: scanned}
		for range 20 {
			if rapid.IntRange(0, 3).Draw(t, "moves") == 0 {
				search.UpTo = rapid.SampledFrom(ends).Draw(t, "up to")
				search.From = rapid.Int64Range(0, search.UpTo).Draw(t, "from")
			}
			target, largest := rapid.Int64Range(0, 9000).Draw(t, "target"), rapid.Bool().Draw(t, "largest")
			want := TimestampOffset{Offset: -1, Timestamp: NoTimestamp}
			for _, r := range records {
				if search.From <= r.Offset && r.Offset < search.UpTo &&
					(largest && r.Timestamp > want.Timestamp || !largest && r.Timestamp >= target && want.Offset < 0) {
					want = r
				}
			}
			got, ok, err := TimestampOffset{}, false, errTimedOut
			for attempt := 0; err == errTimedOut && attempt < 60; attempt++ {
				segment.patience = 20
				if largest {
					got, ok, err = search.Largest(bound)
				} else {
					got, ok, err = search.First(target)
				}
			}
			if err != nil || ok != (want.Offset >= 0) || ok && got != want {
				t.Fatalf("got %+v, %v, %v; want %+v", got, ok, err, want)
			}
		}
	})
}

func TestSearchForTheLargestTimestampReadsOnlyTheEndOfLiveTransactions(t *testing.T) {
	const transactions, apartMs = 100, 10 * markerDelayMs
	segment := &modelSegment{patience: 8}
	for i := range int64(transactions) {
		builder := NewBuilder(PlainProducer())
		builder.Append(i*apartMs, nil, nil)
		segment.batches = append(segment.batches, builder.Build(), NewEndMarker(1, 0, i*apartMs+5, EndMarker{}))
	}
	for i, batch := range segment.batches {
		batch.SetBaseOffset(int64(i))
	}
	search := Search{Batches: segment, UpTo: 2 * transactions, Lookup: &Lookup{}, Scanned: &Scanned{}}
	want := TimestampOffset{Offset: 2*transactions - 2, Timestamp: (transactions - 1) * apartMs}
	if got, _, err := search.Largest(want.Timestamp + 5); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
