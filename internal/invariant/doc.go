// Package invariant provides assertions that panic on conditions that only a bug can cause. Place them next to the code
// that relies on the assumption. Failures that can happen in a correct program, such as I/O errors or corrupt data, are
// returned as errors instead.
package invariant
