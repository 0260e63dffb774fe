package report

import (
	"fmt"
	"slices"
)

// Headline is one line of the summary: one metric of a row that compares firn with Kafka, or of DistantSection.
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
The [full results](internals/benchmark-results.md) have the method, all other rows, and each row's name, commit and
range.`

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

	reproduce = "To repeat a row and regenerate this page, run `make bench-kafka ROWS=NAME` with its name in the\n" +
		"full results. In the throughput and latency rows, Kafka is first warmed up until its JIT compilers\n" +
		"are nearly idle and its rate has stopped rising.\n" +
		"Both brokers have `log.segment.delete.delay.ms=500`, and Kafka checks retention more often than\n" +
		"by default. The machine is virtual and its timings vary, so compare figures only within a row.\n" +
		"The ratios also differ between machines.\n" +
		"The `kill -9` rows have one run each (`BLOCKS=1`)."
)

// WriteSummary writes the summary to a file.
func (f *File) WriteSummary(name string, rows []Row, headlines []Headline) error {
	return replace(name, []byte(f.Summary(rows, headlines)))
}

// Summary returns the text of docs/benchmarks.md. Rows in which Kafka flushes every message come last, in their own
// table. So do those of DistantSection, once they are measured. A row that has never run is left out.
func (f *File) Summary(rows []Row, headlines []Headline) string {
	var standard, flushed, cold []string
	var results []Result
	for _, h := range headlines {
		result, ran := f.Results[h.Row]
		switch {
		case !ran:
		case slices.ContainsFunc(rows, func(r Row) bool { return r.Name == h.Row && r.Section == DistantSection }):
			if len(result.Blocks) > 0 {
				cold = append(cold, h.line(result, ""))
			}
		case slices.ContainsFunc(rows, func(r Row) bool { return r.Name == h.Row && r.kafkaFlushes() }):
			flushed = append(flushed, h.line(result, " (Kafka with `flush.messages=1`)"))
		default:
			standard = append(standard, h.line(result, ""))
		}
		results = append(results, result)
	}
	var p page
	p.text.WriteString(summaryIntro + "\n")
	p.headlines(atDefaults, "Kafka", standard)
	p.headlines(withFlush, "Kafka", flushed)
	if len(cold) > 0 {
		p.headlines(coldReplay, "Plain requests", cold)
	}
	p.line("\n## Machine and command")
	p.machine(f.Machine.of(results))
	p.line("\n%s", reproduce)
	return p.text.String()
}

func (p *page) headlines(intro, base string, lines []string) {
	p.line("\n%s\n", intro)
	p.line("| Workload | firn | %s |\n|---|---|---|", base)
	for _, line := range lines {
		p.line("%s", line)
	}
}

func (h Headline) line(result Result, remark string) string {
	firn, hasFirn := result.Subject(h.Metric)
	kafka, hasKafka := result.Base(h.Metric)
	if !hasFirn || !hasKafka {
		return fmt.Sprintf("| %s%s | not measured | |", h.Title, remark)
	}
	ours, theirs := number(firn.Median)+" "+h.Unit, number(kafka.Median)+" "+h.Unit
	higherIsBetter := h.Metric == Rate || h.Metric == Transactions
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
	return fmt.Sprintf("| %s%s | %s | %s |", h.Title, remark, ours, theirs)
}
