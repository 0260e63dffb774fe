//go:build integration && long

package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// resource is something that must not grow. Its median in the last third of the run may exceed that in the middle third
// by a share plus a fixed amount. The first third is the warm-up. A leak that starts from nothing gives a share of 2/3.
type resource struct {
	name         string
	share, fixed float64
	// limit replaces the comparison for a resource whose cycle is longer than a run. No sample may exceed it.
	limit   float64
	measure func(*soak) float64
}

const kibibyte, mebibyte = 1 << 10, 1 << 20

func soakResources() (all []resource) {
	for _, process := range []struct {
		name string
		node func(*soak) *Node
	}{
		{"node 1", func(s *soak) *Node { return s.cluster.Nodes[survivor] }},
		{"replica", func(s *soak) *Node { return s.replica }},
	} {
		node := process.node
		var parts *heapParts // one profile serves all measures
		heap := func(s *soak) *heapParts {
			if parts == nil {
				parts = new(s.liveHeap(node(s)))
			}
			return parts
		}
		all = append(all,
			resource{name: process.name + " live heap MiB", share: 0.1, fixed: 4,
				measure: func(s *soak) float64 { return heap(s).other / mebibyte }},
			// Its limit is 24 MiB. The rest is for a memtable that is being flushed, and for the error of sampling.
			resource{name: process.name + " Pebble MiB", limit: 32,
				measure: func(s *soak) float64 { return heap(s).pebble / mebibyte }},
			// Each of objectstore.MaxConnections has 288 KiB. The rest is for other HTTP clients, and the error of sampling.
			resource{name: process.name + " connection buffers MiB", limit: 36,
				measure: func(s *soak) float64 { return heap(s).connections / mebibyte }},
			// An encoder takes about 8 MiB, and several are used every second, so a leak would pass the limit at once.
			resource{name: process.name + " codecs MiB", limit: 64,
				measure: func(s *soak) float64 { return heap(s).codecs / mebibyte }},
			resource{name: process.name + " resident MiB", share: 0.2, fixed: 16,
				measure: func(s *soak) float64 { return float64(node(s).resident()) / mebibyte }},
			resource{name: process.name + " goroutines", share: 0.1, fixed: 20,
				measure: func(s *soak) float64 { return s.gauge(node(s), "go_goroutines") }},
			resource{name: process.name + " descriptors", share: 0.1, fixed: 15,
				measure: func(s *soak) float64 { return s.gauge(node(s), "process_open_fds") }},
		)
	}
	onDisk := func(folder string) func(*soak) float64 {
		return func(s *soak) float64 {
			return s.filesIn(filepath.Join(s.cluster.Nodes[survivor].Dir, folder)).bytes / mebibyte
		}
	}
	return append(all,
		// Most of it is write-ahead logs. Both databases recycle five of up to 4 MiB, which take hours to fill.
		resource{name: "node 1 metadata directory MiB", limit: 64, measure: onDisk("metadata")},
		resource{name: "node 1 metadata tables KiB", share: 0.25, fixed: 64, measure: func(s *soak) float64 {
			tables, err := filepath.Glob(filepath.Join(s.cluster.Nodes[survivor].Dir, "metadata", "state", "*.sst"))
			orFail(s.t, err)
			return s.filesIn(tables...).bytes / kibibyte
		}},
		resource{name: "node 1 log directory MiB", share: 0.25, fixed: 2, measure: onDisk("log")},
		// They grow for three hours, until they have 256 erasures and six older checkpoints are kept.
		resource{name: "checkpoints KiB", share: 0.25, fixed: 64,
			measure: func(s *soak) float64 { return s.filesIn(s.inBucket("*", "meta")...).bytes / kibibyte }},
		resource{name: "garbage segment objects", share: 0.25, fixed: 40,
			measure: func(s *soak) float64 { return float64(s.garbage()) }},
		// Each erasure frees the older ones. A leak of the restore points alone adds twelve a minute.
		resource{name: "backup objects", share: 0.25, fixed: 40,
			measure: func(s *soak) float64 { return s.filesIn(s.inBucket("*", "backup")...).count }},
		resource{name: "table files", share: 0.25, fixed: 60,
			measure: func(s *soak) float64 { return s.filesIn(s.inBucket("lake")...).count }},
	)
}

// resourceSample has a value for each of soakResources.
type resourceSample struct {
	at     time.Duration
	values []float64
}

func (r resourceSample) String() string { return fmt.Sprintf("resources %.0f", r.values) }

func (s *soak) sampleResources(at time.Duration) resourceSample {
	taken := resourceSample{at: at}
	for _, r := range soakResources() {
		taken.values = append(taken.values, r.measure(s))
	}
	return taken
}

func (s *soak) gauge(node *Node, metric string) float64 {
	lines := metricsOf(node, metric+" ")
	if len(lines) != 1 {
		s.t.Fatalf("%s is %q", metric, lines)
	}
	value, err := strconv.ParseFloat(strings.Fields(lines[0])[1], 64)
	orFail(s.t, err)
	return value
}

// inBucket returns the paths at the S3 server that match a pattern below the cluster's prefix.
func (s *soak) inBucket(pattern ...string) []string {
	paths, err := filepath.Glob(filepath.Join(append([]string{s.s3.Dir, testBucket, s3Folder}, pattern...)...))
	orFail(s.t, err)
	return paths
}

type fileTotals struct{ count, bytes float64 }

func (s *soak) filesIn(dirs ...string) (totals fileTotals) {
	for _, dir := range dirs {
		orFail(s.t, filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
			if errors.Is(err, fs.ErrNotExist) { // the processes are running
				return nil
			}
			if err == nil && info.Mode().IsRegular() {
				totals.count, totals.bytes = totals.count+1, totals.bytes+float64(info.Size())
			}
			return err
		}))
	}
	return totals
}

// garbage counts the segment objects beyond those of the partitions. It lists the S3 server's directory, so it also
// counts objects that firn has forgotten.
func (s *soak) garbage() int {
	var status view.TierStatus
	s.await("read the tier status", func(ctx context.Context) error {
		return requestJSON(ctx, s.consoles[survivor], view.PathTier, nil, &status)
	})
	objects := len(s.inBucket("*", "*", "*", "seg", "*"))
	for _, partition := range status.Partitions {
		objects -= int(partition.Segments)
	}
	return objects
}

// trend summarizes the samples of a resource.
type trend struct {
	medians [3]float64 // of each third
	highest float64
	allowed float64
	grows   bool
}

// trendOf judges the values of a resource in each third of a run. No third may be empty.
func trendOf(r resource, thirds [3][]float64) (t trend) {
	for i, values := range thirds {
		sorted := slices.Sorted(slices.Values(values))
		t.medians[i] = (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2
		t.highest = max(t.highest, slices.Max(values))
	}
	if r.limit > 0 {
		t.allowed, t.grows = r.limit, t.highest > r.limit
		return t
	}
	t.allowed = t.medians[1]*(1+r.share) + r.fixed
	t.grows = t.medians[2] > t.allowed
	return t
}

// expectSteady prints the trend of each resource, and fails if one grows.
func (s *soak) expectSteady(samples []resourceSample) {
	var report strings.Builder
	table := tabwriter.NewWriter(&report, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "resource\tfirst third\tmiddle third\tlast third\thighest\tallowed\trule")
	length := samples[len(samples)-1].at + 1
	for i, r := range soakResources() {
		var thirds [3][]float64
		for _, taken := range samples {
			thirds[3*taken.at/length] = append(thirds[3*taken.at/length], taken.values[i])
		}
		if len(thirds[0]) == 0 || len(thirds[1]) == 0 {
			s.t.Errorf("a third of the run has none of the %d samples: run it for longer", len(samples))
			return
		}
		t, rule := trendOf(r, thirds), fmt.Sprintf("last <= middle + %.0f%% + %.0f", 100*r.share, r.fixed)
		if r.limit > 0 {
			rule = "highest <= allowed"
		}
		fmt.Fprintf(table, "%s\t%.1f\t%.1f\t%.1f\t%.1f\t%.1f\t%s\n", r.name, t.medians[0], t.medians[1], t.medians[2], t.highest, t.allowed, rule)
		if t.grows {
			s.t.Errorf("%s grows: %+v", r.name, t)
		}
	}
	orFail(s.t, table.Flush())
	s.logf("medians of %d samples:\n%s", len(samples), &report)
}

func TestLongSoakTrends(t *testing.T) {
	relative, limited := resource{share: 0.25, fixed: 2}, resource{limit: 50}
	for name, c := range map[string]struct {
		resource resource
		thirds   [3][]float64
		grows    bool
	}{
		"a leak grows":                    {relative, [3][]float64{{0, 10, 20}, {30, 40, 50}, {60, 70, 80}}, true},
		"a warm-up does not":              {relative, [3][]float64{{0, 10, 20}, {40, 41, 39}, {42, 40, 44}}, false},
		"one peak does not":               {relative, [3][]float64{{40}, {40}, {40, 400, 40}}, false},
		"growth below a limit is allowed": {limited, [3][]float64{{10}, {20}, {50}}, false},
		"one peak above a limit is not":   {limited, [3][]float64{{10}, {10, 51, 10}, {10}}, true},
	} {
		if got := trendOf(c.resource, c.thirds); got.grows != c.grows {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
