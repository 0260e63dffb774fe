// Package produce implements `firn produce`, which produces records from files or standard input.
//
// `firn bench` and `firn import` reuse its producer flags.
package produce
