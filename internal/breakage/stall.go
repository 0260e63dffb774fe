//go:build !simulation

package breakage

// Stall marks a place where the simulation sometimes delays a goroutine, as a busy machine would. Simulated time does
// not otherwise advance between two statements. Stall does nothing without the build tag "simulation".
func Stall() {}
