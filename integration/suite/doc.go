// Command suite runs the slow tests of one package that belong to a suite. The Makefile passes it to `go test -exec`.
//
// A slow test is one that only the tag integration includes. In fake time it belongs to the gate, and otherwise to
// compat, unless its comment ends with a directive such as //suite:release. With //suite:race it also runs in
// `make race-sample`.
//
// Each test in fake time gets a process of its own, with a schedule of the runtime overlay. So nothing that another
// test has left in a cache can change its result, and it runs alike alone and among the others.
// With -check it only fails if there is nothing to run. It never skips a test by its result or its duration.
package main
