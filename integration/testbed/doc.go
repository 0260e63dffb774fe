// Package testbed runs the nodes of several clusters and their clients in one synctest bubble, on an in-memory
// network. It also has the clients that the cluster tests share with the simulation. The product never uses it.
package testbed
