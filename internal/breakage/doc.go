// Package breakage switches on deliberate bugs in replication, tiered storage and other safety rules, to show that the
// simulation detects each one. Without the build tag "breakages" nothing is broken and the compiler removes the code.
// With the tag, FIRN_BREAK selects the bug; see `make simulate BREAK=name`.
package breakage
