// Package access has the values that say who may do what, and how much: ACLs, SCRAM credentials and client quotas, with
// Kafka's numbers and names.
//
// The metastore stores them, the broker acts on them and commands print them. The package tells whether a value is
// valid. It decides nothing about a request, and never holds a password.
package access
