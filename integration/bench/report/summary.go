package report

import (
	_ "embed" // for the method
	"fmt"
	"slices"
	"strings"
)

// method ends the page.
//
//go:embed method.md
var method string

// Headline is one line of the page: one metric of a row.
type Headline struct {
	Row    string
	Metric Metric
	Title  string
	Unit   string
}

// The texts of the summary. They hold no figures, which change with each run.
const (
	summaryIntro = `# Benchmarks

firn and Apache Kafka run side by side on one machine, each pinned to one CPU core, with the client on another.
Records are 1 KiB and uncompressed unless a row says otherwise. Figures are medians, and the better one is bold.
The [method](#method) is below.`

	atDefaults = `## Kafka at its defaults

Kafka does not wait for the disk, and firn does [by default](reference/guarantees.md#durability). A single firn node
therefore runs with ` + "`firn.log.flush.policy=os`" + `. Three nodes keep the default, so only firn waits for the
disk. They share one core and one disk.`

	withFlush = "## Kafka with `flush.messages=1`" + `

Both brokers flush before they acknowledge. That is the default for firn, but not for Kafka.`

	coldReplay = `## Cold replay

The store is a model of Amazon S3: 20 to 40 ms to the first byte, a few requests that take far longer, 80 MB/s for each
request, and no limit on their sum. firn has its default settings and cold caches. It is compared with plain HTTP
requests for the same objects, 32 at a time, which do not decode or verify anything.`

	failover = `## Failover

The figure is the longest wait of a producer when one of three nodes fails. That node leads a third of six partitions.
Each row has one run.`

	ownCosts = `## Costs of firn's features

These rows compare firn with itself. The store is the model of Amazon S3, unless a row names a server.`

	reproduce = "## Method\n\n" +
		"To repeat a row and regenerate this page, run `make bench-kafka ROWS=NAME`.\n" +
		"[benchmarks.json](internals/benchmarks.json) has every run with its commit and machine, also of the rows behind\n" +
		"the [sizing guide](guides/sizing.md). `go run ./integration/bench -rows all -stored` prints them with their\n" +
		"ranges and goals."
)

// WriteSummary writes the summary to a file.
func (f *File) WriteSummary(name string, rows []Row, headlines []Headline) error {
	return replace(name, []byte(f.Summary(rows, headlines)))
}

// Summary returns the text of docs/benchmarks.md. A row that has never run is left out, and so is an empty table.
func (f *File) Summary(rows []Row, headlines []Headline) string {
	lines := map[string][]string{} // by the introduction of their table
	var results []Result
	for _, h := range headlines {
		result, ran := f.Results[h.Row]
		if !ran {
			continue
		}
		var row Row
		if i := slices.IndexFunc(rows, func(r Row) bool { return r.Name == h.Row }); i >= 0 {
			row = rows[i]
		}
		intro, remark := row.table(), ""
		if intro == withFlush {
			remark = " (Kafka with `flush.messages=1`)"
		}
		lines[intro], results = append(lines[intro], h.line(result, remark)), append(results, result)
	}
	var p page
	p.line(summaryIntro)
	p.headlines(atDefaults, "firn | Kafka", lines)
	p.headlines(withFlush, "firn | Kafka", lines)
	p.headlines(failover, "firn | Kafka", lines)
	p.headlines(coldReplay, "firn | Plain requests", lines)
	p.headlines(ownCosts, "With | Without", lines)
	p.line("\n## Machine")
	p.machine(f.Machine.of(results))
	p.line("\n%s\n\n%s", reproduce, strings.TrimSpace(method))
	return p.text.String()
}

// table returns the introduction of the table that has the row's headlines.
func (r Row) table() string {
	switch {
	case r.Subject != "firn":
		return ownCosts
	case r.Section == DistantSection:
		return coldReplay
	case r.Section == FailoverSection:
		return failover
	case r.kafkaFlushes():
		return withFlush
	}
	return atDefaults
}

func (p *page) headlines(intro, sides string, lines map[string][]string) {
	if len(lines[intro]) == 0 {
		return
	}
	p.line("\n%s\n", intro)
	p.line("| Workload | %s | Row |\n|---|---|---|---|", sides)
	for _, line := range lines[intro] {
		p.line("%s", line)
	}
}

func (h Headline) line(result Result, remark string) string {
	firn, hasFirn := result.Subject(h.Metric)
	kafka, hasKafka := result.Base(h.Metric)
	if !hasFirn || !hasKafka {
		return fmt.Sprintf("| %s%s | not measured | | `%s` |", h.Title, remark, h.Row)
	}
	ours, theirs := number(firn.Median)+" "+h.Unit, number(kafka.Median)+" "+h.Unit
	higherIsBetter := h.Metric == Rate || h.Metric == Unthrottled || h.Metric == Transactions
	switch {
	case ours == theirs:
	case (firn.Median > kafka.Median) == higherIsBetter:
		ours = "**" + ours + "**"
	default:
		theirs = "**" + theirs + "**"
	}
	if result.Effort != "" {
		remark += " (`EFFORT=" + result.Effort + "`)"
	}
	for _, text := range result.Remarks() {
		remark += " (" + text + ")"
	}
	return fmt.Sprintf("| %s%s | %s | %s | `%s` |", h.Title, remark, ours, theirs, h.Row)
}
