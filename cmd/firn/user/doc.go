// Package user is `firn user`: it adds, lists and deletes the users that log in by SCRAM, in a running cluster or in
// the data directory of a node before its first start. It never takes a password as an argument, and stores none.
package user
