package report

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func testRows() []Row {
	return []Row{
		{
			Name: "produce-large", Section: "Produce", Class: "A", What: "Large requests", Subject: "firn", Base: "Kafka",
			Metrics: []Metric{Rate, CPUPerGB, P99},
			Goals:   []Goal{{Metric: Rate, Value: 2.5}, {Metric: CPUPerGB, AtMost: true, Value: 0.35}},
		},
		{
			Name: "produce-small", Section: "Produce", Class: "A", What: "Small requests", Subject: "firn", Base: "Kafka",
			Metrics: []Metric{Rate}, Goals: []Goal{{Metric: Rate, Value: 5}},
		},
		{Name: "produce-odd", Section: "Produce", Class: "A", Metrics: []Metric{Rate}, ByName: true},
		{
			Name: "produce-rare", Section: "Produce", Class: "A", What: "Rare requests", Subject: "firn",
			Metrics: []Metric{Rate}, ByName: true,
		},
		{Name: "produce-other", Section: "Produce", Class: "A", Metrics: []Metric{Rate}, ByName: true},
		{
			Name: "groups", Section: "Latency", Class: "B", What: "Group commit", Subject: "firn",
			Metrics: []Metric{P99}, Goals: []Goal{{Metric: P99, Absolute: true, AtMost: true, Value: 10}},
		},
		{
			Name: "noisy", Section: "Latency", Class: "A", What: "With neighbours", Subject: "with", Base: "without",
			Metrics: []Metric{P99}, Goals: []Goal{{Metric: P99, AtMost: true, Value: 1.2}},
		},
		{
			Name: "broken", Section: "Latency", Class: "A", Subject: "firn", Metrics: []Metric{P99},
			Goals: []Goal{{Metric: P99, AtMost: true, Value: 1.2}},
		},
		{Name: "never", Section: "Latency", Class: "A", Metrics: []Metric{P99}},
	}
}

func testFile() *File {
	pair := func(base, subject float64) Block {
		return Block{
			Base:    []Values{{Rate: base, CPUPerGB: 2}, {Rate: base, CPUPerGB: 2}},
			Subject: []Values{{Rate: subject, CPUPerGB: 0.5}, {Rate: subject + 10, CPUPerGB: 0.5}},
		}
	}
	return &File{
		Machine: Machine{
			Processor: "Abacus", Processors: 2, MemoryGB: 24, Kernel: "6.1", FileSystem: "ext4", Go: "go1.26", Java: "17",
			Kafka: "4.4.0",
		},
		Results: map[string]Result{
			"produce-large": {
				Taken: "2026-11-29", Commit: "abc", Seconds: 120, Blocks: []Block{pair(500, 990), pair(400, 1190), pair(500, 890)},
				Default: []Values{{Rate: 700}, {Rate: 710}}, Foreign: 0.02, WarmUp: 10.4,
			},
			"produce-small": {
				Taken: "2026-11-29", Commit: "abc", Seconds: 99.6, Blocks: []Block{pair(100, 595)}, Foreign: 0.04, Unsteady: true,
			},
			"produce-rare": {Taken: "2026-11-29", Commit: "abc", Blocks: []Block{{Subject: []Values{{Rate: 7}}}}},
			"groups":       {Taken: "2026-11-29", Commit: "abc", Blocks: []Block{{Subject: []Values{{P99: 12.34}, {P99: 11}}}}},
			"noisy": {
				Taken: "2026-11-29", Commit: "abc", Foreign: 0.31,
				Blocks: []Block{{Base: []Values{{P99: 1}}, Subject: []Values{{P99: 1.1}}}},
			},
			"broken": {Failed: "the broker\nhas | ended"},
		},
		Causes: map[string]string{"groups": "The disk is slow."},
	}
}

func TestDescribeHasFiguresVerdictsAndCauses(t *testing.T) {
	file := testFile()
	text := map[string]string{}
	for _, row := range testRows() {
		text[row.Name] = strings.Join(strings.Fields(file.Describe(row)), " ")
	}
	for name, want := range map[string]string{
		"produce-large": "MB/s 995 to 500 ratio 1.99 (1.79 to 2.99) default policy 705 goal ≥ 2.5: not met",
		"produce-small": "goal ≥ 5: met Kafka's warm-up did not converge took 100 s, others used 4 % of the machine",
		"groups":        "missed: p99, ms: 11.7, goal value ≤ 10. The disk is slow.",
		"noisy":         "goal ≤ 1.2: not judged: other load",
		"broken":        "failed: the broker has | ended",
	} {
		if !strings.Contains(text[name], want) {
			t.Errorf("%s is described as %q, want %q in it", name, text[name], want)
		}
	}
}

func TestSummaryMarksTheWinnerAndSeparatesFlushedRows(t *testing.T) {
	file := testFile()
	file.Results["flushed"] = Result{
		Commit: "def", Effort: "brief", Unsteady: true, Processor: "Slide rule", Kernel: "6.2",
		Blocks: []Block{{Subject: []Values{{Rate: 1, P99: 9}}, Base: []Values{{Rate: 2, P99: 3}}}},
	}
	rows := append(testRows(), Row{Name: "flushed", Class: "B", Subject: "firn", Base: "Kafka"})
	rest := file.Summary(rows, []Headline{
		{Row: "flushed", Metric: Rate, Title: "Rate", Unit: "MB/s"},
		{Row: "flushed", Metric: P99, Title: "Tail", Unit: "ms"},
		{Row: "produce-large", Metric: Rate, Title: "Large", Unit: "MB/s"},
		{Row: "produce-large", Metric: CPUPerGB, Title: "CPU", Unit: "s"},
		{Row: "broken", Metric: P99, Title: "Broken", Unit: "ms"},
		{Row: "noisy", Metric: P99, Title: "Noisy", Unit: "ms"},
	})
	for _, want := range []string{
		"## Kafka at its defaults",
		"| Large | **995 MB/s** | 500 MB/s | `produce-large` |\n",
		"| CPU | **0.5 s** | 2 s |",
		"| Broken | not measured |",
		"## Kafka with `flush.messages=1`",
		"| Rate (Kafka with `flush.messages=1`) (`EFFORT=brief`) (Kafka's warm-up did not converge) |",
		" 1 MB/s | **2 MB/s** | `flushed` |\n",
		"| Tail (Kafka with `flush.messages=1`) (`EFFORT=brief`) (Kafka's warm-up did not converge) | 9 ms | **3 ms** |",
		"| Workload | With | Without | Row |",
		"| Noisy | 1.1 ms | **1 ms** |",
		"| Machine | Slide rule, ",
		"Linux 6.2,",
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("%q is missing or out of order; the remaining text is:\n%s", want, rest)
		}
		rest = after
	}
}

func TestAResultAtAFixedRateNamesItsSaturatedCores(t *testing.T) {
	for name, c := range map[string]struct {
		subject, base Values
		remarks       string
		want          verdict
	}{
		"idle cores": {Values{Busy: 40, ClientBusy: 20}, Values{Busy: 89, ClientBusy: 20}, "", met},
		"the base": {
			Values{Busy: 40, ClientBusy: 20}, Values{Busy: 97, ClientBusy: 20}, "the base saturated the brokers' core", saturated,
		},
		"firn and its client": {
			Values{Busy: 90, ClientBusy: 95}, Values{Busy: 50, ClientBusy: 20},
			"firn saturated the brokers' core; the client's core was saturated with firn", saturated,
		},
		"full speed": {Values{Busy: 99}, Values{Busy: 99}, "", met},
	} {
		c.subject[P99], c.base[P99] = 1, 4
		result := Result{Blocks: []Block{{Subject: []Values{c.subject}, Base: []Values{c.base}}}}
		if got := strings.Join(result.Remarks(), "; "); got != c.remarks {
			t.Errorf("%s: the remarks are %q, want %q", name, got, c.remarks)
		}
		if got := result.verdict(Goal{Metric: P99, AtMost: true, Value: 0.5, Unsaturated: true}); got != c.want {
			t.Errorf("%s: the goal is %s, want %s", name, got, c.want)
		}
		if got := result.verdict(Goal{Metric: P99, AtMost: true, Value: 0.5}); got != met {
			t.Errorf("%s: a goal that allows saturation is %s", name, got)
		}
	}
}

func TestConvergedNeedsIdleCompilersAndNoGain(t *testing.T) {
	for name, c := range map[string]struct {
		rates     []float64
		compiling float64
		want      bool
	}{
		"too few runs":       {[]float64{100, 100, 100, 100, 100, 100, 100}, 0, false},
		"noisy but level":    {[]float64{10, 360, 280, 375, 320, 415, 315, 350, 290}, 1, true},
		"rising slowly":      {[]float64{100, 102, 104, 106, 108, 110, 112, 114}, 1, false},
		"level but compiles": {[]float64{100, 100, 100, 100, 100, 100, 100, 100}, 10, false},
	} {
		var runs []Values
		for _, rate := range c.rates {
			runs = append(runs, Values{Rate: rate, Compiling: c.compiling})
		}
		if got := Converged(runs, Rate); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestSummaryShowsTransactionsOnceTheyAreMeasured(t *testing.T) {
	file, lines := testFile(), []Headline{{Row: "new", Metric: Transactions, Title: "New", Unit: "a second"}}
	rows := []Row{{Name: "new", Subject: "firn", Base: "Kafka"}}
	if text := file.Summary(rows, lines); strings.Contains(text, "| New |") {
		t.Errorf("without a result:\n%s", text)
	}
	file.Results["new"] = Result{Blocks: []Block{{Subject: []Values{{Transactions: 2}}, Base: []Values{{Transactions: 1}}}}}
	if text := file.Summary(rows, lines); !strings.Contains(text, "| New | **2 a second** | 1 a second |") {
		t.Errorf("with a result:\n%s", text)
	}
}

func TestSummaryShowsColdReplayOnceItIsMeasured(t *testing.T) {
	file, rows := testFile(), []Row{{Name: "cold", Section: DistantSection, Subject: "firn"}}
	lines := []Headline{{Row: "cold", Metric: Elapsed, Title: "Replay", Unit: "s"}}
	if text := file.Summary(rows, lines); strings.Contains(text, "## Cold replay") {
		t.Errorf("without a result:\n%s", text)
	}
	file.Results["cold"] = Result{Blocks: []Block{{Subject: []Values{{Elapsed: 4}}, Base: []Values{{Elapsed: 3}}}}}
	const want = "| firn | Plain requests | Row |\n|---|---|---|---|\n| Replay | 4 s | **3 s** |"
	if text := file.Summary(rows, lines); !strings.Contains(text, want) {
		t.Errorf("with a result:\n%s", text)
	}
}

func TestOneRunCanMissAGoalForEachRun(t *testing.T) {
	result := Result{Blocks: []Block{{Subject: []Values{{Max: 100}, {Max: 1200}, {Max: 200}}}}}
	median := Goal{Metric: Max, Absolute: true, AtMost: true, Value: 1000}
	each := median
	each.EachRun = true
	want := []string{"max, ms: 1200, goal each run ≤ 1000"}
	if diff := cmp.Diff(want, result.misses([]Goal{median, each})); diff != "" {
		t.Error(diff)
	}
}

func TestARatioIsTakenInEachBlock(t *testing.T) {
	result := testFile().Results["produce-large"]
	ratio, ok := result.Ratio(Rate)
	want := Spread{Median: 995.0 / 500, Low: 895.0 / 500, High: 1195.0 / 400}
	if !ok || ratio != want {
		t.Errorf("ratio %+v, want %+v", ratio, want)
	}
	if subject, _ := result.Subject(Rate); subject != (Spread{Median: 995, Low: 890, High: 1200}) {
		t.Errorf("subject %+v", subject)
	}
	if _, ok := result.Ratio(Max); ok {
		t.Error("there is a ratio of what nobody measured")
	}
	zero := Result{Blocks: []Block{{Base: []Values{{Rate: 0}}, Subject: []Values{{Rate: 1}}}}}
	if ratio, ok := zero.Ratio(Rate); ok {
		t.Errorf("something is %v times nothing", ratio)
	}
}

func TestSpreadAndSteadiness(t *testing.T) {
	if s, ok := SpreadOf([]float64{4, 1, 3, 2}); !ok || s != (Spread{Median: 2.5, Low: 1, High: 4}) {
		t.Errorf("%+v", s)
	}
	if _, ok := SpreadOf(nil); ok {
		t.Error("no numbers have a median")
	}
	v := Values{Rate: 123.456789, P99: 0.000012345678, Max: math.Inf(1)}
	v.Round()
	if v[Rate] != 123.46 || v[P99] != 0.000012346 {
		t.Errorf("%v", v)
	}
}

func TestRowsArePickedByPatterns(t *testing.T) {
	names := func(patterns string) string {
		rows, err := Select(testRows(), patterns)
		if err != nil {
			return "error: " + err.Error()
		}
		var names []string
		for _, row := range rows {
			names = append(names, row.Name)
		}
		return strings.Join(names, " ")
	}
	for patterns, want := range map[string]string{
		"":                      "produce-large produce-small groups noisy broken never",
		"goals":                 "produce-large produce-small groups noisy broken never",
		"all":                   "produce-large produce-small produce-odd produce-rare produce-other groups noisy broken never",
		"produce-o*":            "produce-odd produce-other",
		"never,produce-large":   "produce-large never",
		"never produce-o* odd?": `error: no row is called "odd?"; ` + "`make bench-kafka ROWS=list` lists them",
		"[":                     `error: row "[": syntax error in pattern`,
	} {
		if got := names(patterns); got != want {
			t.Errorf("%q picks %q, want %q", patterns, got, want)
		}
	}
}

func TestResultsSurviveAndThoseOfOtherRowsStay(t *testing.T) {
	name := filepath.Join(t.TempDir(), "results.json")
	empty, err := Load(name)
	if err != nil || len(empty.Results) != 0 {
		t.Fatalf("%+v, %v", empty, err)
	}
	file := testFile()
	if err := file.Save(name); err != nil {
		t.Fatal(err)
	}
	loaded, err := Load(name)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(file, loaded); diff != "" {
		t.Error(diff)
	}
	loaded.Results["never"] = Result{Taken: "2026-11-30"}
	if err := loaded.Save(name); err != nil {
		t.Fatal(err)
	}
	if again, err := Load(name); err != nil || len(again.Results) != len(file.Results)+1 {
		t.Errorf("%d results, %v", len(again.Results), err)
	}
	if err := os.WriteFile(name, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(name); err == nil {
		t.Error("half a file is read")
	}
}

func TestExcessIsWhatTheSubjectHasMore(t *testing.T) {
	block := Block{
		Subject: []Values{{Busy: 80, ClientBusy: 30, P99: 1}, {Busy: 90, ClientBusy: 40, P99: 1}},
		Base:    []Values{{Busy: 10, P99: 2}},
	}
	for metric, want := range (Values{Busy: 75, ClientBusy: 35, P99: 0}) {
		if got := block.Excess(metric); got != want {
			t.Errorf("%s: %v, want %v", metric, got, want)
		}
	}
}
