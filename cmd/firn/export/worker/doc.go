// Package worker is a node's export process: it keeps the tables current that cluster/tables assigns to it, each on its
// own goroutine. It reaches the cluster only through its node, so it needs no Kafka credentials. Launch starts it as a
// child process, and tests run it with InProcess.
package worker
