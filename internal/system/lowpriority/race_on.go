//go:build race

package lowpriority

// raceDetector is true in builds with the race detector, in which Run leaves GOMAXPROCS unchanged. In Go 1.26 the
// detector crashes if two processors fire timers of one synctest bubble at the same time, so tests run with a single
// processor.
const raceDetector = true
