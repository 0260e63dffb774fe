// Package report stores benchmark results and renders two pages from them: the summary, docs/benchmarks.md, and the
// full results with ratios, ranges and goals, docs/internals/benchmark-results.md. integration/bench measures.
package report
