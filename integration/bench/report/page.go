package report

import (
	"cmp"
	_ "embed" // for the method
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// method is what holds for all rows.
//
//go:embed method.md
var method string

// disturbed is the share of the machine, used by others, above which a row is not judged.
const disturbed = 0.10

// WritePage makes the page of all rows' results.
func (f *File) WritePage(name string, rows []Row) error {
	return replace(name, []byte(f.Page(rows)))
}

// Page returns the text of docs/internals/benchmark-results.md.
func (f *File) Page(rows []Row) string {
	var p page
	p.line("# Benchmark results")
	p.line("")
	p.line("Every measured row with its internal goal. [Benchmarks](../benchmarks.md) is the summary. " +
		"`make bench-page` generates both from [benchmarks.json](benchmarks.json); do not edit them.")
	p.machine(f.Machine.of(slices.Collect(maps.Values(f.Results))))
	p.line("")
	p.line(strings.TrimSpace(method))
	for _, section := range sections(rows) {
		p.section(section, rows, f.Results)
	}
	p.short(rows, f)
	return p.text.String()
}

type page struct{ text strings.Builder }

func (p *page) line(format string, args ...any) {
	if len(args) > 0 {
		format = fmt.Sprintf(format, args...)
	}
	p.text.WriteString(format)
	p.text.WriteByte('\n')
}

func (p *page) machine(m Machine) {
	p.line("")
	if m.Processor == "" {
		p.line("Nothing has been measured yet.")
		return
	}
	p.line("| | |\n|---|---|")
	p.line("| Machine | %s, %d cores, %d GB of memory, Linux %s, %s |", m.Processor, m.Processors, m.MemoryGB,
		m.Kernel, m.FileSystem)
	p.line("| Versions of the latest run | Apache Kafka %s on Java %s; firn at each row's commit, %s |",
		m.Kafka, m.Java, m.Go)
}

func (p *page) section(name string, rows []Row, results map[string]Result) {
	p.line("")
	p.line("## %s", name)
	p.line("")
	p.line("| Row | Class | Metric | Subject | Base | Default | Ratio (range) | Goal | Verdict |")
	p.line("|---|---|---|---|---|---|---|---|---|")
	left := 0
	var notes []string
	for _, row := range rows {
		if row.Section != name {
			continue
		}
		result, ran := results[row.Name]
		switch {
		case !ran && row.ByName:
			left++
		case !ran || result.Failed != "":
			p.without(row, result)
		default:
			p.row(row, result)
			notes = append(notes, note(row, result))
		}
	}
	if left > 0 {
		notes = append(notes, fmt.Sprintf("Optional rows not run: %d. `make bench-kafka ROWS=list` lists them.", left))
	}
	if len(notes) > 0 {
		p.line("")
	}
	for _, text := range notes {
		p.line("- %s", text)
	}
}

// note tells what a row is, and when it ran.
func note(row Row, result Result) string {
	text := fmt.Sprintf("`%s`: %s. %s", row.Name, row.What, row.Subject)
	if row.Base != "" {
		text += " ÷ " + row.Base
	}
	if row.kafkaFlushes() {
		text += " with `flush.messages=1`"
	}
	text += fmt.Sprintf("; %s, %s, blocks: %d, %.0f s", result.Taken, result.Commit, len(result.Blocks), result.Seconds)
	if result.Processor != "" {
		text += ", " + result.Processor
	}
	if result.Kernel != "" {
		text += ", Linux " + result.Kernel
	}
	if result.Effort != "" {
		text += ", `EFFORT=" + result.Effort + "`"
	}
	if result.WarmUp > 0 {
		text += fmt.Sprintf(", %s GB of warm-up", number(result.WarmUp))
	}
	for _, remark := range result.Remarks() {
		text += ", " + remark
	}
	if row.ByName {
		text += fmt.Sprintf(", `make bench-kafka ROWS=%s`", row.Name)
	}
	return text + fmt.Sprintf(", other load %.0f %%.", 100*result.Foreign)
}

// without is a row that has no numbers.
func (p *page) without(row Row, result Result) {
	why := "not run"
	if result.Failed != "" {
		why = "failed: " + strings.ReplaceAll(strings.Join(strings.Fields(result.Failed), " "), "|", "/")
	}
	var goals []string
	for _, goal := range row.Goals {
		goals = append(goals, fmt.Sprintf("%s %s", goal.Metric, goal))
	}
	p.line("| `%s` | %s | | | | | | %s | %s |", row.Name, row.Class, strings.Join(goals, "; "), why)
}

func (p *page) row(row Row, result Result) {
	name, class := "`"+row.Name+"`", row.Class
	for _, metric := range row.Metrics {
		subject, ok := result.Subject(metric)
		if !ok {
			continue
		}
		cells := []string{name, class, string(metric), number(subject.Median), "", "", "", "", ""}
		if base, ok := result.Base(metric); ok {
			cells[4] = number(base.Median)
		}
		if beside, ok := SpreadOf(of(metric, result.Default)); ok {
			cells[5] = number(beside.Median)
		}
		if ratio, ok := result.Ratio(metric); ok {
			cells[6] = fmt.Sprintf("%s (%s–%s)", number(ratio.Median), number(ratio.Low), number(ratio.High))
		}
		var wanted, reached []string
		for _, goal := range row.Goals {
			if goal.Metric == metric {
				wanted = append(wanted, goal.String())
				reached = append(reached, result.verdict(goal).String())
			}
		}
		cells[7], cells[8] = strings.Join(wanted, "; "), strings.Join(reached, "; ")
		p.line("| %s |", strings.Join(cells, " | "))
		name, class = "", ""
	}
}

type verdict int

const (
	met verdict = iota
	metByFloor
	missed
	unknown
	notJudged
	saturated
)

func (v verdict) String() string {
	return [...]string{
		"met", "met by the floor only", "**not met**", "no result", "not judged: other load", "not judged: saturated core",
	}[v]
}

// judged returns the number that a goal applies to.
func (r Result) judged(goal Goal) (float64, bool) {
	spread, ok := r.Ratio(goal.Metric)
	if goal.Absolute {
		spread, ok = r.Subject(goal.Metric)
	}
	if goal.EachRun {
		return spread.High, ok
	}
	return spread.Median, ok
}

func (r Result) verdict(goal Goal) verdict {
	value, ok := r.judged(goal)
	floor, hasFloor := r.Ratio(goal.Floor)
	switch {
	case !ok:
		return unknown
	case r.Foreign > disturbed:
		return notJudged
	case goal.Unsaturated && len(r.saturation()) > 0:
		return saturated
	case goal.met(value):
		return met
	case hasFloor && value <= nearFloor*floor.Median:
		return metByFloor
	}
	return missed
}

// short lists the rows that miss a goal, with their causes.
func (p *page) short(rows []Row, f *File) {
	p.line("")
	p.line("## Missed goals")
	p.line("")
	found := false
	for _, row := range rows {
		if misses := f.Results[row.Name].misses(row.Goals); len(misses) > 0 {
			p.line("- `%s` (%s). %s", row.Name, strings.Join(misses, "; "),
				cmp.Or(f.Causes[row.Name], "The cause is not known yet."))
			found = true
		}
	}
	if !found {
		p.line("No judged row misses its goal.")
	}
}

// misses describes each goal that the result misses.
func (r Result) misses(goals []Goal) []string {
	var misses []string
	for _, goal := range goals {
		if r.verdict(goal) != missed {
			continue
		}
		value, _ := r.judged(goal)
		kind := "ratio "
		if goal.Absolute {
			kind = ""
		}
		misses = append(misses, fmt.Sprintf("%s: %s%s, goal %s", goal.Metric, kind, number(value), goal))
	}
	return misses
}

// number has three digits.
func number(n float64) string {
	switch abs := math.Abs(n); {
	case abs >= 100:
		return fmt.Sprintf("%.0f", n)
	case abs >= 10:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0")
	case abs >= 1 || abs == 0:
		return trim(fmt.Sprintf("%.2f", n))
	}
	return trim(fmt.Sprintf("%.3f", n))
}

// trim takes zeros off behind a decimal point.
func trim(text string) string {
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}
