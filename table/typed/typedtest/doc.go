// Package typedtest has a schema source in memory, and encodes records for it with the formats' own libraries. Only
// tests use it.
package typedtest
