// Package units parses the durations and sizes that users write, such as 7d and 256MiB. Flags, settings and relative
// times all use it, so that they accept the same spellings. It never formats values: see package human.
package units
