//go:build linux && integration

package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// TestTheBrokerCostsNoMoreThanItsBounds limits the allocations of the built binary for each batch, commit and
// transaction. CPU time depends on the machine and its load, so `make bench-kafka BASE=COMMIT` measures it as a ratio.
func TestTheBrokerCostsNoMoreThanItsBounds(t *testing.T) {
	bounds := map[string]float64{"produce 1MiB": 10, "produce 16KiB": 7, "consume": 4, "commit": 110, "transaction": 150}
	b, r := startForBounds(t)
	produceHolds(t, b, bounds)
	consumeHolds(t, b, r, bounds)
	const commits, transactions = 20_000, 3_000
	coordinatorHolds(t, b, "commit", bounds, report.Commits, commitLoad(), commits)
	coordinatorHolds(t, b, "transaction", bounds, report.Transactions, transactionLoad(), transactions)
}

func produceHolds(t *testing.T, b *bench, bounds map[string]float64) {
	t.Helper()
	for _, load := range []produceLoad{
		{replay.Shape{RecordBytes: 1 << 10, RequestBytes: 1 << 20}, 1, replay.AcksLeader, "A", 1, 4},
		{replay.Shape{RecordBytes: 1 << 10, RequestBytes: 16 << 10}, 1, replay.AcksLeader, "A", 1, 4},
	} {
		batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
		if err != nil {
			t.Fatal(err)
		}
		s, err := b.produceSide(t.Context(), firnOS, load, batch)
		if err != nil {
			t.Fatal(err)
		}
		// What a node allocates by the clock must be little for each batch.
		batches := 1200
		if load.shape.RequestBytes < 1<<20 {
			batches = 6400
		}
		s.bytes = int64(load.shape.RequestBytes * batches)
		holds(t, b, s, "produce "+sizeName(load.shape.RequestBytes), bounds, len(batch.Data))
	}
}

func consumeHolds(t *testing.T, b *bench, r *running, bounds map[string]float64) {
	t.Helper()
	batch, err := b.events.Encode(largeShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		t.Fatal(err)
	}
	topic, err := b.topic(t.Context(), r, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	const batches = 2000
	if err := r.fill(t.Context(), topic, 1, batch, batches); err != nil {
		t.Fatal(err)
	}
	s := fetchSide(r, replay.Fetch{
		Address: r.Address, Topic: topic, Consumers: 1, Batch: batch, Batches: batches, MaxBytes: 1 << 20,
	})
	s.bytes = 1 << 30
	holds(t, b, s, "consume", bounds, len(batch.Data))
}

// coordinatorHolds does so many commits of offsets, or transactions.
func coordinatorHolds(t *testing.T, b *bench, name string, bounds map[string]float64, metric report.Metric,
	load coordinatorLoad, count int64,
) {
	t.Helper()
	s, end, err := b.coordinatorSide(t.Context(), firnOS, "A", metric, load)
	if err != nil {
		t.Fatal(err)
	}
	s.bytes = count * load.bytes
	holds(t, b, &s, name, bounds, int(load.bytes))
	if err := end(); err != nil {
		t.Fatal(err)
	}
}

// startForBounds runs a node of the built binary, not pinned: what else runs here is not known.
func startForBounds(t *testing.T) (*bench, *running) {
	t.Helper()
	events, err := replay.LoadEvents("../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{
		options: options{firn: process.Firn(t), brokerCPU: launch.AnyCPU, effort: quick}, events: events, out: t.Output(),
		dir: t.TempDir(), began: time.Now(), brokers: map[brokerKind]*running{},
		env: []string{"GODEBUG=memprofilerate=0"}, // a profile without samples costs the same each time
	}
	t.Cleanup(b.stopAll)
	r, err := b.brokerWith(t.Context(), firnOS, firnOS, "firn.http.pprof=true")
	if err != nil {
		t.Fatal(err)
	}
	return b, r
}

// holds runs a workload a few times and judges the cheapest: what disturbs makes it dearer only. The bound is of so many
// bytes of it.
func holds(t *testing.T, b *bench, s *side, name string, bounds map[string]float64, bytes int) {
	t.Helper()
	want, ok := bounds[name]
	if !ok {
		t.Fatalf("no bound for %q", name)
	}
	const attempts = 3
	fewest := math.Inf(1)
	for range attempts {
		run, allocated := measuredAlone(t, b, s)
		fewest = min(fewest, allocated/float64(run.bytes)*float64(bytes))
	}
	t.Logf("%s: %.3g allocations", name, fewest)
	if fewest > want {
		t.Errorf("%s allocates %.3g times, the bound is %.3g", name, fewest, want)
	}
}

// measuredAlone runs a workload and counts the broker's allocations meanwhile. What belongs around it, such as making its
// topic and waiting for that, would count for more on a busy machine.
func measuredAlone(t *testing.T, b *bench, s *side) (run sample, allocated float64) {
	t.Helper()
	around := func(do func(context.Context) error) {
		t.Helper()
		if do == nil {
			return
		}
		if err := do(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	around(s.before)
	first := allocations(t, s.broker)
	before := allocations(t, s.broker)
	asking := before - first // what it takes to tell them
	run, err := b.measured(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	allocated = allocations(t, s.broker) - before - asking
	around(s.after)
	return run, allocated
}

// allocations is how many objects a node has allocated since its start. The heap profile has the exact count. That of
// the metrics is off by some thousands: what the processors' caches have handed out, and a part of the scrape itself.
func allocations(t *testing.T, r *running) float64 {
	t.Helper()
	profile := fmt.Sprintf("http://%s/debug/pprof/heap?debug=1", r.HTTP)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, profile, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, "# Mallocs = "); found {
			count, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				t.Fatal(err)
			}
			return count
		}
	}
	t.Fatal("the node does not tell its allocations")
	return 0
}
