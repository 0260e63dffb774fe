// Package report stores benchmark results, judges them against their goals, and renders docs/benchmarks.md from them.
// integration/bench measures.
package report
