// Package overlay writes patched copies of files of Go's standard library for `go build -overlay`. In a program that
// is built with them and started with the environment of a Schedule, everything that happens in a synctest bubble
// follows from the seed: the order of goroutines, select, timers, map iteration and random numbers. A goroutine that
// waits for a mutex also counts as durably blocked, so fake time advances while the holder sleeps. A program can also
// replace the connections of net.Dialer.
//
// The simulation and the scenarios share one build with it.
// It never changes GOROOT, and the product is never built with it. docs/internals/simulation.md describes its limits.
package overlay
