// Package simulation runs a cluster in fake time, with clients and faults drawn from a seed, and checks it against
// docs/reference/guarantees.md. The simulation is in the test files: TestSeed runs one seed. Each feature, workload,
// fault and checker is one file and one row in a table, and docs/internals/simulation.md shows how to add one. The
// product never imports it. Exemptions lists the cases in which a checker accepts less. The simulation needs the build
// tag integration.
package simulation
