//go:build linux

// Command bench compares firn with Apache Kafka and writes docs/benchmarks.md; run it with `make bench-kafka`. Each row
// of its table is a workload for both brokers, or for firn with and without a feature. Package replay is the client,
// package sampler takes the measurements, and package report renders them.
//
// No package imports it. It writes only its results, the page, and a scratch directory that it removes.
package main
