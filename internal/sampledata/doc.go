// Package sampledata generates records for benchmarks from lines of text. They compress about as well as real events,
// and the same seed produces the same records.
//
// `firn bench`, `firn demo` and integration/bench use it. It opens no files.
package sampledata
