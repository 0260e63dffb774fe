// Package simulation runs a cluster in fake time, with clients and faults that a seed draws, and checks it against
// docs/reference/guarantees.md. The simulation itself is in the test files: TestSeed runs one seed. Each feature, workload, fault
// and checker is one file and one row in a table; docs/internals/testing.md shows how to add one. The product never imports it.
package simulation
