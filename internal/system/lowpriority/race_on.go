//go:build race

package lowpriority

// raceDetector is true in builds with the race detector, in which Run leaves GOMAXPROCS unchanged, because those tests
// run with a single processor.
const raceDetector = true
