package report

import (
	"cmp"
	"fmt"
	"strings"
)

// disturbed is the share of the machine, used by others, above which a row is not judged.
const disturbed = 0.10

// Describe returns all figures of a row's result, with the verdicts on its goals.
func (f *File) Describe(row Row) string {
	result := f.Results[row.Name]
	var p page
	if result.Failed != "" {
		p.line("  failed: %s", strings.Join(strings.Fields(result.Failed), " "))
		return p.text.String()
	}
	for _, metric := range row.Metrics {
		if subject, ok := result.Subject(metric); ok {
			p.line("  %-36s %10s%s", metric, number(subject.Median), result.comparison(metric, row.Goals))
		}
	}
	if misses := result.misses(row.Goals); len(misses) > 0 {
		p.line("  missed: %s. %s", strings.Join(misses, "; "), cmp.Or(f.Causes[row.Name], "The cause is not known yet."))
	}
	for _, remark := range result.Remarks() {
		p.line("  %s", remark)
	}
	p.line("  took %.0f s, others used %.0f %% of the machine", result.Seconds, 100*result.Foreign)
	return p.text.String()
}

// comparison describes what the subject's figure is compared with.
func (r Result) comparison(metric Metric, goals []Goal) string {
	var parts []string
	if base, ok := r.Base(metric); ok {
		parts = append(parts, fmt.Sprintf(" to %10s", number(base.Median)))
	}
	if ratio, ok := r.Ratio(metric); ok {
		parts = append(parts,
			fmt.Sprintf("  ratio %s (%s to %s)", number(ratio.Median), number(ratio.Low), number(ratio.High)))
	}
	if byDefault, ok := SpreadOf(of(metric, r.Default)); ok {
		parts = append(parts, "  default policy "+number(byDefault.Median))
	}
	for _, goal := range goals {
		if goal.Metric == metric {
			parts = append(parts, fmt.Sprintf("  goal %s: %s", goal, r.verdict(goal)))
		}
	}
	return strings.Join(parts, "")
}

type verdict int

const (
	met verdict = iota
	missed
	unknown
	notJudged
	saturated
)

func (v verdict) String() string {
	return [...]string{"met", "not met", "no result", "not judged: other load", "not judged: saturated core"}[v]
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
	switch {
	case !ok:
		return unknown
	case r.Foreign > disturbed:
		return notJudged
	case goal.Unsaturated && len(r.saturation()) > 0:
		return saturated
	case goal.met(value):
		return met
	}
	return missed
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
