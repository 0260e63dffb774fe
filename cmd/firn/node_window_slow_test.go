//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWindowSelectsWhatAFullScanDoes(t *testing.T) {
	t.Parallel()
	r, random := restoredWindowRig(t, "unbounded-disorder"), rand.New(rand.NewPCG(7, 9))
	oldEnd := r.offset(r.admin.ListEndOffsets(t.Context(), "t"))
	r.disorder(random, 15, 45)
	r.evict()
	bounded := 0
	for file, tail := range r.tails() {
		if tail.TimeBounds.Min.Known {
			bounded++
			if tail.BaseOffset < oldEnd {
				t.Errorf("the recorded segment %s has time bounds", file)
			}
		}
	}
	if bounded < 5 {
		t.Fatalf("only %d segments have time bounds", bounded)
	}
	r.disorder(random, 45, 50)
	check := func(windows int) int {
		all := r.consume("")
		r.checkWindow(all, math.MinInt64, windowEpoch+3*hourMs, "")
		r.checkWindow(all, -30*hourMs, hourMs, "")
		r.checkWindow(all, windowEpoch+40*hourMs, math.MaxInt64, "")
		for range windows { // each starts at a record, or ends at or just after one
			at, length := all[random.IntN(len(all))].Timestamp+random.Int64N(2), 1+random.Int64N(4*hourMs)
			since := at - length*random.Int64N(2)
			r.checkWindow(all, since, since+length, "")
		}
		return len(all)
	}
	before := check(15)
	r.ok(t, "", "topic alter t -c cleanup.policy=compact")
	r.ok(t, "", "topic compact t --http "+r.http)
	if after := check(5); after >= before {
		t.Errorf("compaction has left %d of %d records", after, before)
	}
	r.tails()
}

// The other objects are deleted, so a reader that needs one fails.
func TestWindowOfAnHourNeedsOnlyTheSegmentsThatOverlapIt(t *testing.T) {
	t.Parallel()
	const since = windowEpoch + 1210*hourMs
	for name, lateness := range map[string]string{"with time bounds": "", "without time bounds": "10m"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r *windowRig
			if lateness == "" {
				r = yearWithALateRecord(t, since+1)
			} else {
				r = restoredWindowRig(t, "unbounded-year")
			}
			r.evict()
			want := 1
			if lateness == "" {
				r.batch(r.plain, since+2)
				want = 3
			}
			all, deleted := r.consume("--meta-only --from-bucket --http "+r.http), 0
			for file, tail := range r.tails() {
				if entry := tail.Entry(); entry.MaxTimestamp < since || entry.MinTimestamp >= since+hourMs {
					r.must(os.Remove(file))
					deleted++
				}
			}
			if got := r.checkWindow(all, since, since+hourMs, lateness); got != want || deleted < 71 {
				t.Errorf("selected %d records without %d segments, want %d", got, deleted, want)
			}
		})
	}
}

func TestWindowSkipsABackfillDespiteTheTimesOfItsMarkers(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, strings.Replace(shortSegments, "=24", "=36", 1))
	for hour := range int64(16) {
		r.transaction(kgo.TryCommit, windowEpoch+hour*hourMs)
	}
	r.evict()
	export := func(flags string) (done struct {
		Rows        int
		BucketBytes int `json:"bucket_bytes"`
	},
	) {
		r.must(json.Unmarshal([]byte(r.ok(t, "", "export t -f json --from-bucket --to "+t.TempDir()+flags)), &done))
		return done
	}
	all, hour := export(""), export(fmt.Sprint(" --until 1h --since ", windowEpoch+13*hourMs))
	if hour.Rows != 1 || hour.BucketBytes == 0 || hour.BucketBytes > all.BucketBytes/4 {
		t.Errorf("one hour takes %+v, and all take %+v", hour, all)
	}
}

// yearWithALateRecord produces one record for each hour of a year. One of the 51st segment has the given time instead.
func yearWithALateRecord(t *testing.T, late int64) *windowRig {
	const segmentHours = 120
	r := newWindowRig(t, "-c segment.ms=1000")
	for first := int64(0); first < 365*24; first += segmentHours {
		timestamps := make([]int64, segmentHours)
		for i := range timestamps {
			timestamps[i] = windowEpoch + (first+int64(i))*hourMs
		}
		if first == 50*segmentHours {
			timestamps[7] = late
		}
		r.batch(r.plain, timestamps...)
	}
	return r
}
