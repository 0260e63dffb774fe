//go:build !race

package lowpriority

// raceDetector is false in builds without the race detector. See race_on.go.
const raceDetector = false
