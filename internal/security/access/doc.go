// Package access defines ACLs, SCRAM credentials and client quotas as plain values, with Kafka's numbers and names.
//
// The metastore stores them, the broker enforces them and commands print them. The package validates values. It makes
// no decision about a request and never holds a password.
package access
