package search

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/query/records"
)

func TestHistogramCountsTimestampsInAnyOrder(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		width := int64(1) << random.IntN(46)
		var histogram Histogram
		timestamps := make([]int64, 1+random.IntN(300))
		for i := range timestamps {
			timestamps[i] = 1_700_000_000_000 + random.Int64N(width)
			histogram.Add(timestamps[i])
		}
		start, step, got := histogram.Buckets()
		want := make([]int64, len(got))
		for _, timestamp := range timestamps {
			want[(timestamp-start)/step]++
		}
		tooCoarse := step > 1 && len(got) < maxBuckets/5
		if !slices.Equal(got, want) || len(got) > maxBuckets || start%step != 0 || tooCoarse {
			t.Fatalf("seed %d: buckets of %d ms from %d are %v, want %v", seed, step, start, got, want)
		}
	}
}

func TestHistogramKeepsMissingAndExtremeTimestamps(t *testing.T) {
	var histogram Histogram
	for _, timestamp := range []int64{-1, math.MinInt64, 0, math.MaxInt64} {
		histogram.Add(timestamp)
	}
	_, _, counts := histogram.Buckets()
	if histogram.Untimed != 2 || counts[0] != 1 || counts[len(counts)-1] != 1 || len(counts) > maxBuckets {
		t.Errorf("%v without a timestamp, and the counts %v", histogram.Untimed, counts)
	}
}

// Each partition has one record a millisecond. The first half is remote, and must not be read.
func TestEstimateOfManyPartitionsReadsOnlyASample(t *testing.T) {
	const partitions, size = 100, 4000
	log := &memoryLog{}
	for partition := range int32(partitions) {
		log.fill(partition, size/2, size/2, "v")
	}
	remote := func(context.Context, Span) ([]Stretch, error) { return []Stretch{{0, size / 2, 0, size/2 - 1}}, nil }
	for name, c := range map[string]struct {
		window     records.Window
		from, upTo int64
	}{
		"everything": {records.Window{}, 0, size},
		"a window":   {records.Window{Since: time.UnixMilli(1000), Until: time.UnixMilli(3000)}, 1000, 3000},
	} {
		log.fetches.Store(0)
		histogram, err := (&Search{Log: log}).Estimate(t.Context(), log.spans(), c.window, remote)
		if err != nil {
			t.Fatal(err)
		}
		start, step, counts := histogram.Buckets()
		if start != c.from || start+step*int64(len(counts)) != c.upTo {
			t.Errorf("%s: %d buckets of %d ms from %d", name, len(counts), step, start)
		}
		for i, count := range counts {
			if want := partitions * step; count < want*9/10 || count > want*11/10 {
				t.Errorf("%s: bucket %d has %d, want about %d", name, i, count, want)
			}
		}
		if fetches := log.fetches.Load(); fetches > estimatedSpans*(localStretches+1) {
			t.Errorf("%s: %d fetches", name, fetches)
		}
	}
}

func TestEstimateKeepsTheTotalOfUnequalPartitions(t *testing.T) {
	spans := []Span{{0, 0, 0}, {1, 5, 1_000_005}}
	for partition := range int32(500) {
		spans = append(spans, Span{partition + 2, 0, int64(partition)})
	}
	for _, count := range []int{1, 2, estimatedSpans, len(spans)} {
		total := 0.0
		for _, sample := range sampleSpans(spans[:count]) {
			total += sample.weight * float64(sample.End-sample.Start)
		}
		if want := Offsets(spans[:count]); int64(math.Round(total)) != want {
			t.Errorf("the sample of %d partitions stands for %v offsets, want %d", count, total, want)
		}
	}
}
