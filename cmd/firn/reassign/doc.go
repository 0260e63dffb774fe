// Package reassign is `firn reassign`: it plans moves of partitions with package balance, reads and writes them as
// Kafka's JSON, carries them out within a throttle, and shows or cancels those under way. `firn broker` uses it, too.
//
// It speaks Kafka's protocol only, and keeps nothing on this machine: what a killed command leaves behind is noted in
// the cluster (balance/throttle).
package reassign
