// Package faults tests a cluster of real processes over real TCP, with librdkafka as the client, under faults that only
// the operating system can cause: silent packet loss, SIGSTOP, swapped addresses, a hung fsync and a full disk.
//
// The tests run in their own network and mount namespaces. They need Linux, root, iproute2 and strace, and `make
// faults` runs them.
package faults
