// Package invariant stops the program when a condition is violated that only a bug can violate. All packages use it
// next to the code whose assumption it states. Failures that can happen, such as I/O errors or corrupt data, are
// returned as errors instead.
package invariant
