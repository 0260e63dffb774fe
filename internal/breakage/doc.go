// Package breakage deliberately breaks replication rules that protect acknowledged records, to show that the simulation
// detects each violation. Without the build tag "breakages" nothing is broken and the compiler removes the code. With
// it, FIRN_BREAK selects the rule; see `make simulate BREAK=name`.
package breakage
