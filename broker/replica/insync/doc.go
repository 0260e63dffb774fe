// Package insync computes the high watermark and the ISR for the leader of one partition. broker/replica reports
// fetches, appends, metadata and time to it, and carries out its decisions. The package has no clock, locks, logs or
// I/O.
package insync
