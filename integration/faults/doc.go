// Package faults tests a cluster of real processes over real TCP, with librdkafka as the client, under faults that
// only the operating system can cause: silent packet loss, SIGSTOP, swapped addresses, a hung fsync and a full disk.
//
// The tests run in network and mount namespaces of their own, which end with them. They need Linux, root, iproute2 and
// strace: `make faults` runs them.
package faults
