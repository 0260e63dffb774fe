//go:build !invariants

package invariant

// Enabled reports whether expensive checks run in this build.
const Enabled = false
