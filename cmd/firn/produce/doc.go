// Package produce implements `firn produce`, which produces records from files or standard input.
//
// `firn bench`, `firn import` and `firn replay` reuse its producer flags.
package produce
