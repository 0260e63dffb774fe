// Package reassign implements `firn reassign`. It plans partition reassignments with package balance, reads and writes
// them in Kafka's JSON format, executes them with a throttle, and shows or cancels those in progress. `firn broker`
// also uses it.
//
// It uses only the Kafka protocol and keeps no local state: the state needed to clean up after a killed command is
// stored in the cluster (balance/throttle).
package reassign
