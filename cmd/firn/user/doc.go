// Package user implements `firn user`, which adds, lists and deletes SCRAM users, in a running cluster or in a node's
// data directory before its first start. It never takes a password as an argument, and never stores one.
package user
