// Package testbed runs the nodes of several clusters and their clients in one synctest bubble, on an in-memory
// network. The tests of read replicas and links use it; the product never does.
package testbed
